apiVersion: v2
name: typed-raft
description: A replicated, durable key-value store for Redis clients
version: 0.9.0
appVersion: 0.9.0
