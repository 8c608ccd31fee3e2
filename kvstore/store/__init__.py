"""The store actor: applies committed entries and, on the leader, executes requests."""
