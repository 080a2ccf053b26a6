apiVersion: v2
name: strandline
description: An event-streaming broker that speaks the Kafka protocol, with its history in a bucket
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.29.0-0"
keywords: [kafka, streaming]
