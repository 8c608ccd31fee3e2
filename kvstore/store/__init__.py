"""The store actor: applies committed entries and, on the leader, executes requests.

Each node derives the change feed, published messages and the invalidations of clients' caches from the entries that it
applies. So a reader can continue at any node.
"""
