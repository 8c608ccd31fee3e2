"""Simulated Redis clients of a virtual cluster, over connections that may break at any moment.

`RedisNodeBuilder` builds the nodes that serve them, `RedisClients` manages the clients, and `history_check` checks
their history for linearizability.
"""
