run "the console's dialogs" system $(slow_tests console)
run "the console with Apache Kafka" tests/interop/console
