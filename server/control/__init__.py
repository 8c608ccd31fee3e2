"""The control actors, which judge a node's health and data, and manage its master, password and archivers.

They follow the rules for actors in `docs/architecture.md`, and take no part in a client's request.

While the core thread is stuck, a node sends no health reports, so its peers call it unreachable. Its `/livez` fails
without asking an actor. `NamedMaster` keeps running, and withdraws the node as a master.
"""
