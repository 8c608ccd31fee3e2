"""The sharing of connections and sessions among the clients of a proxy, without I/O.

- Each client is a `ProxiedConnection`.
- A *circuit* is that client's own connection to a node, with its login, its transaction and its other state.
- A *carrier* is one socket to a node, which transports the circuits of many clients.
- A *share* is a few simple commands of one client. They need no state but a login, a database and a protocol.
- A *pool* collects the shares that agree in those three, and sends them as one pipeline on a `SharedConnection`.
- The *hub* holds the carriers and the pools of a proxy.

`typed_raft.connect` uses pools too, for concurrent quick commands and calls of replicated objects.

A pipelined transaction shares a round trip with adjacent commands, if it has under 500 commands and 500 kB, only reads
and writes data, and its client uses no `WATCH`, subscriptions, caching or `READONLY`.

The shared connections are named `typed-raft-shared`, and go to the leader if the proxy was given its address. A client
gets a connection of its own for large requests or replies, blocking, `WATCH`, subscriptions, client-side caching,
`MONITOR` or `READONLY`.
"""
