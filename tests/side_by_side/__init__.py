"""Replicated objects of two releases, side by side on generated types. `python -m tests.side_by_side --help`."""
