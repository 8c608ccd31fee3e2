"""Simulated clients that use the product's `client_failover`, and the checks of exactly-once execution."""
