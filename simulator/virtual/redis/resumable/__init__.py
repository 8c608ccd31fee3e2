"""Simulated clients that use the product's `protocol.sessions`, and the checks of exactly-once execution."""
