"""Replay of the actors recorded in a trail, to verify their output, inspect their state or generate tests."""
