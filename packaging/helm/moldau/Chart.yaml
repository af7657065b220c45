apiVersion: v2
name: moldau
description: The Moldau control plane, which runs Kafka-compatible clusters in its namespace and serves the API of Amazon MSK
type: application
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">= 1.28.0-0"
