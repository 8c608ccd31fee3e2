"""Simulated traffic to replicas: well-behaved get/put clients, and malformed datagrams."""
