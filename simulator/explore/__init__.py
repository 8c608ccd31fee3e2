"""Fuzzing by deterministic simulation: scenario generation, campaigns over many seeds, and shrinking of failures."""
