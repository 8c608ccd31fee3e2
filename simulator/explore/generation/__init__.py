"""Random scenarios, each drawn from its seed."""
