"""The sharing of connections and sessions among the clients of a proxy, without I/O.

Each client is a `ProxiedConnection`. Its login and its other state live on a `Circuit`, one of many on a socket. Its
simple commands travel as a `Share`, with those of other clients, on a `SharedConnection` of a `Pool`. The `Hub` holds
the sockets and the pools. `typed_raft.connect` uses a `Pool` too, for concurrent calls of replicated objects.
"""
