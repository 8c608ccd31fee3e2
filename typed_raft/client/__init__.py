"""The implementation of `connect`, `Lock`, `Election`, `ephemeral` and `watch` on redis-py. See `docs/python.md`.

Each protocol is written once, as coroutines that do their I/O through a `Runtime`. `sync` runs them in threads, and
`typed_raft.asyncio` in an event loop.
"""

try:
    import redis
except ModuleNotFoundError as error:
    raise ModuleNotFoundError("The client needs redis-py: pip install 'typed-raft[client]'", name="redis") from error

if int(redis.__version__.partition(".")[0]) < 6:
    raise ImportError(f"The client needs redis-py 6 or newer, not {redis.__version__}: pip install --upgrade redis")
