"""Generated conversations: clients of a failing cluster must get the replies that one healthy node gives.

`programs` generates the requests, `play` sends them to both and compares, `faults` injects the failures, and
`exceptions` lists the documented differences. `busy` adds clients that never pause or that time out, and restarts of
their proxy. `outages` has a property of its own, for the models of redis-py and ioredis in `libraries`. So has
`rough`, for clients that misuse their sockets. `transcripts` shows that a change leaves the proxy's behaviour as it is.
`tasks` runs the real asyncio client, whose tasks share connections and are cancelled. `restores` checks that
running clients choose the same restored copy.
`python -m tests.conversations --help` runs any range of seeds.
"""
