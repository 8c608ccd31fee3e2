"""The sockets and timers of `client_failover` in asyncio, for the proxy and for `connect`. It needs no redis-py."""
