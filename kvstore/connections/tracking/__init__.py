"""Client-side caching at a node: `CLIENT TRACKING`, the table of tracked keys, and the invalidation messages.

`kvstore.gateway.invalidation` decides when a key is invalidated.
"""
