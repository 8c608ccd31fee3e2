"""Run configurations: their format, events, loading and validation, and the built-in scenarios."""
