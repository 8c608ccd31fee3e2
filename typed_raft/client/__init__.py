"""The implementation of `connect`, `Lock`, `Election`, `ephemeral` and `watch` on redis-py. See `docs/python.md`.

Each protocol is written once, as coroutines that do their I/O through a `Runtime`. `sync` runs them in threads, and
`typed_raft.asyncio` in an event loop.

These rules add to those of the manual:

- A client that is never closed frees its connections and sessions when it is garbage-collected or the program exits. An
  outage delays that exit by at most about 7 s.
- Without asyncio, a subscriber can move to another node only during a read, so `get_message` may take longer than its
  `timeout`. If the subscriber has missed messages, it raises `ConnectionError` once.
- With `cache_config`, `typed_raft.Lock`, objects, and reads between `WATCH` and `MULTI` never use the cache, but
  `owned()` and `locked()` of redis-py's own lock do.
"""

import warnings

REDIS_PY_VERSIONS = range(6, 9)
"""The supported major versions, as in `pyproject.toml`. The client replaces redis-py's sockets, which are private."""

_INSTALL = 'pip install "redis>=6,<8.3"'

try:
    import redis
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(f"The client needs redis-py: {_INSTALL}", name="redis") from error

if (_major := int(redis.__version__.partition(".")[0])) not in REDIS_PY_VERSIONS:
    _text = (
        f"The client needs redis-py {REDIS_PY_VERSIONS[0]} to {REDIS_PY_VERSIONS[-1]}, not {redis.__version__}: "
        f"{_INSTALL}"
    )
    if _major < REDIS_PY_VERSIONS[0]:
        raise ImportError(_text)
    warnings.warn(_text, RuntimeWarning, stacklevel=2)
