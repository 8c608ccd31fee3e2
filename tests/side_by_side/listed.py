"""The intended differences from the previous release. Empty the list when `PREVIOUS` changes."""

LISTED = {}
"""Words from a line of the changelog, each with a function of a part's name and a `Difference` that it explains."""
