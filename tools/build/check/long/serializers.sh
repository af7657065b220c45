run "confluent-kafka's serializers" tests/interop/serializers
run "the serializers of @confluentinc/schemaregistry" tests/interop/serializers-js
