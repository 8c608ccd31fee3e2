"""Replicas that each violate the simulator protocol in one way, to show that the simulator detects it."""
