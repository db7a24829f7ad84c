apiVersion: v2
name: aitta
description: A distributed, replicated, durable key-value store on Apache Pekko
type: application
version: 0.8.0
appVersion: "0.8.0"
kubeVersion: ">=1.27.0-0"
