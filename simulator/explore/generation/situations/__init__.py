"""Generators of scenarios that each provoke one rare situation."""
