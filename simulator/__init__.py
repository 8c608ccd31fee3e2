"""Cluster simulator: runs replicas under a simulated network and clients, injects faults and checks the results.

See `typed-raft simulate --help`.
"""
