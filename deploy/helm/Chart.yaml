apiVersion: v2
name: typed-raft
description: A replicated, durable key-value store for Redis clients
version: 2.2.0
appVersion: 2.2.0
