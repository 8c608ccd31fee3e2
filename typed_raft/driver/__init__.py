"""The sockets and timers of `protocol.sessions` in asyncio, for the proxy and for `connect`. It needs no redis-py."""
