"""Campaigns: running many seeds, in parallel if possible, and summarizing the results."""
