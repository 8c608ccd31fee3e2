"""The sockets and timers of `kvstore.client` in asyncio, for the proxy and for `connect`. It needs no redis-py."""
