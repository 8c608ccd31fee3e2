apiVersion: v2
name: typed-raft
description: A replicated, durable key-value store for Redis clients
version: 0.8.0
appVersion: 0.8.0
