apiVersion: v2
name: typed-raft
description: A replicated, durable key-value store for Redis clients
version: 1.1.0
appVersion: 1.1.0
