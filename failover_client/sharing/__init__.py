"""The sharing of connections and sessions among the clients of a proxy, without I/O.

Each client is a `ProxiedConnection`. Its login and its other state live on a stream of a multiplexed connection
(`streams`). Its simple commands travel with those of other clients, on a `SharedConnection` of its `Pool`. The `Hub`
holds all of these.
"""
