"""Simulated clients that use the product's client core (`kvstore.client`), and the checks of exactly-once execution."""
