"""Cluster bootstrap: forming the initial cluster, and joining an existing one."""
