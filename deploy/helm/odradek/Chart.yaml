apiVersion: v2
name: odradek
description: A highly available message service that speaks Apache Kafka's protocol
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: '>=1.27.0-0'
keywords: [kafka, broker, streaming]
