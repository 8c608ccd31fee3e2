"""Cluster-wide checks, mostly of liveness, that run periodically during a virtual run and at its end.

Unless a fault lasts to the end, the cluster must settle within eight times the longest election timeout, plus twice
`RAFT_PROBE_MAX_MS`, plus the time to send a snapshot. Scenarios with `redis` or `founders` get more time. A leader may
be replaced without a fault only if the machines or the network are slow.

With Redis clients, a client of a running node gets a reply within 4 s, plus the time of blocking and of slow commands.
Faults cause no errors other than `UNAVAILABLE` and `UNKNOWN`. If the leader is stable and reachable, and the network
loses at most 5% of the messages, neither error occurs. Keys expire within 0.1 s of their expiry time, unless all clocks
were changed or an actor stalled.
"""
