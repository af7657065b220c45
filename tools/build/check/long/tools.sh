run "the kafka-* tools beside Apache Kafka's" tests/interop/kafka-scripts
