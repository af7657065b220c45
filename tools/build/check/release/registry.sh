run "the schema registry's API" system tests/system/registry
run_part long serializers
run_part long schemas
