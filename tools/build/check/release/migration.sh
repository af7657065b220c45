run "a migration from the newest Apache Kafka" tests/interop/migration 4.4.0
run "a migration with ACLs, groups, transactions and schemas" tests/interop/secured-migration 4.4.0
