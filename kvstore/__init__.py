"""The Redis application on top of the Raft log: the gateway serves clients, and the store executes their commands."""
