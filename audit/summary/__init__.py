"""The report of `typed-raft audit summary`: anomalies, elections, commits, requests and traffic of a run."""
