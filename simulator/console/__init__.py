"""The command `typed-raft simulate`: what it takes, plays and shows."""
