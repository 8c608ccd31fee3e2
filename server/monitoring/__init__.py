"""Monitoring of a running node: metrics, health checks, and the health and history of the whole cluster.

Actors keep no extra counters for it. Latencies are measured by wrappers between the actors (`probes`), and all other
values are read on demand (`metrics`).
"""
