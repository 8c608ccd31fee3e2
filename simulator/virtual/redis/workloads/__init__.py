"""Generators of the random commands that simulated Redis clients send, by data type."""
