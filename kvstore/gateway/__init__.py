"""The gateway actor: forwards the requests of this node's clients to the leader, and returns the replies."""
