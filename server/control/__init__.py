"""The control actors, which judge a node's health and data, and manage its master, password and archivers.

They follow the rules for actors in `docs/architecture.md`, and take no part in a client's request.
"""
