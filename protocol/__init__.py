"""The protocols that nodes and their clients both speak. Nothing here imports the code of a node.

| Module | Contents |
|---|---|
| `resp` | The Redis protocol: the parser, the replies, and the names and errors that both sides know |
| `net` | Addresses, sockets, TLS, the handshake and invitations |
| `objects`, `timers` | The calls of replicated objects, and the stored form of their timers |
| `feed_cursor`, `scan_cursor` | The cursors of the change feed and of `SCAN` |
| `health`, `http` | The health reports that `status` reads; the endpoint for metrics |
| `archiving` | The messages between an archiver and a node |
| `batch_wait` | The short wait by which both a leader and a proxy let more writes join a batch |
"""
