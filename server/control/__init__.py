"""The control actors, which judge a node's health and data, and manage its master, password and archivers.

They follow the rules for actors in `docs/architecture.md`, and take no part in a client's request.

While the core thread is stuck, a node sends no health reports, so its peers call it unreachable. Its `/livez` fails
without asking an actor. `NamedMaster` keeps running, and withdraws the node as a master.

One function, `wire_node` in `server/wiring.py`, builds all actors of a node for `typed-raft start`, the simulator and
replay.

The control actors reach the network, the files and the log through one port, `Host`. The threads around them only wait
for sockets and files, and scrub and repair the database.

Their input comes from the *sampler* (`server/sampler.py`). Four times a second, it puts the node's readings into one
message for `Health`. So `audit` can replay each verdict from a full trail.
"""
