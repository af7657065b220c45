run "the rules for schemas" tests/interop/schema-compatibility/run
