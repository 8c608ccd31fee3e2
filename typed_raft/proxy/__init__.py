"""`typed-raft proxy`: looks like one Redis to any client, and gives each connection a session in the cluster."""
