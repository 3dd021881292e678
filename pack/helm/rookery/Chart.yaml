apiVersion: v2
name: rookery
description: A cluster of rookery, a Kafka-compatible event-streaming server
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.25.0-0"
keywords: [kafka, kraft, streaming]
