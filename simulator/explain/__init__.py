"""Failure diagnosis: for each failed check, the few events in the network trail that explain it, and a likely cause."""
