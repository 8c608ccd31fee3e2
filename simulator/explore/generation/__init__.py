"""Scenario generation: each seed determines one random scenario."""
