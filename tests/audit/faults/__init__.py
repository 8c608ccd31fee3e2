"""Deliberate bugs, each injected into a copy of the code, and what `verify` reports for that copy's trails."""
