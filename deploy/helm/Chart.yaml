apiVersion: v2
name: typed-raft
description: A replicated, durable key-value store for Redis clients
version: 0.10.0
appVersion: 0.10.0
