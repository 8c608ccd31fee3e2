"""Simulated clients that use the product's `failover_client`, and the checks of exactly-once execution."""
