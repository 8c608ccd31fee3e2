"""The implementation of `connect`, `Lock`, `Election`, `ephemeral` and `watch` on redis-py. See `docs/python.md`.

Each protocol is written once, as coroutines that do their I/O through a `Runtime`. `sync` runs them in threads, and
`typed_raft.asyncio` in an event loop.
"""

import warnings

try:
    import redis
except ModuleNotFoundError as error:
    raise ModuleNotFoundError("The client needs redis-py: pip install 'typed-raft[client]'", name="redis") from error

REDIS_PY_VERSIONS = range(6, 9)
"""The supported major versions, as in `pyproject.toml`. The client replaces redis-py's sockets, which are private."""

if (_major := int(redis.__version__.partition(".")[0])) not in REDIS_PY_VERSIONS:
    _text = (
        f"The client needs redis-py {REDIS_PY_VERSIONS[0]} to {REDIS_PY_VERSIONS[-1]}, not {redis.__version__}: "
        "pip install 'typed-raft[client]'"
    )
    if _major < REDIS_PY_VERSIONS[0]:
        raise ImportError(_text)
    warnings.warn(_text, RuntimeWarning, stacklevel=2)
