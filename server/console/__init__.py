"""The read-only web console of `--metrics`: static files in `assets/`, and the JSON routes that they call.

The overview comes from the node's monitoring. Stored data is read as an ordinary Redis client with the viewer's login,
so the store's own checks decide what the viewer may read.
"""
