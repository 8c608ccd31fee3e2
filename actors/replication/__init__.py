"""The helpers of the replicator actor: a follower's progress, batch limits and retransmission timeouts."""
