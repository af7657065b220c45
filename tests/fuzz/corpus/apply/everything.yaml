x-week: &week
  retention.ms: 604800000
  min.insync.replicas: 2
topics:
  orders:
    partitions: 12
    replication-factor: 3
    config:
      <<: *week
      cleanup.policy: [compact, delete]
  payments: {config: *week}
  old-orders:
    absent: true
users:
  billing:
    password: {env: BILLING_PASSWORD}
    produce: [invoices]
    consume: [orders, 'payments-*']
    groups: [billing]
    transactional-ids: ['billing-*']
    streams: [totals]
    acls:
      - deny: [Read]
        topic: 'pii-*'
        host: 10.0.0.0/8
      - {allow: Describe, cluster: true}
    quotas:
      producer_byte_rate: 1048576
  former:
    absent: true
quotas:
  - client-id: etl
    user-defaults: true
    request_percentage: 12.5
  - ip: 10.0.0.1
    connection_creation_rate: 5
---
subjects:
  orders-value:
    file: order.avsc
    compatibility: FULL
    references:
      - {name: shop.Money, subject: money}
  money:
    type: AVRO
    schema: |
      {"type": "fixed", "name": "shop.Money", "size": 8}
