"""The sockets and timers of `failover_client` in asyncio, for the proxy and for `connect`. It needs no redis-py."""
