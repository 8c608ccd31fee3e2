"""Results of a run: statistics, checks and the report."""
