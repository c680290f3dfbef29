apiVersion: v2
name: flowfabric
description: FlowFabric servers and workers on your PostgreSQL or Valkey
version: "0.7.0"
appVersion: "0.7.0"
kubeVersion: ">=1.25.0-0"
