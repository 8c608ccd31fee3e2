"""A local copy of the keys under a prefix, built from the replies to CHANGES. A model for clients in other languages.

python mirror.py 127.0.0.1:7001 user:
"""

import sys
from collections.abc import Iterator
from typing import Any

import redis

Keys = dict[str, tuple[str, int, Any]]
"""For each key, its type, its expiry time, and its value or members."""


def apply(keys: Keys, change: list[Any]) -> None:
    """Apply one change to the copy."""
    _index, key, kind, expires, what = change
    if key is None:
        keys.clear()
    elif kind == "none":
        keys.pop(key, None)
    elif kind == "string":
        keys[key] = kind, expires, what
    else:
        members = keys[key][2] if key in keys and keys[key][0] == kind else {}
        for name, value in zip(what[::2], what[1::2], strict=True):
            if value is None:
                members.pop(name, None)
            else:
                members[name] = value
        keys[key] = kind, expires, members


def mirror(store: redis.Redis, prefix: str) -> Iterator[Keys]:
    """Yield the copy whenever it is complete. `store` must decode its replies."""
    cursor = "INITIAL"
    keys: Keys = {}
    while True:
        try:
            command = "CHANGES", cursor, "PREFIX", prefix, "BLOCK", 2000
            cursor, changes, complete = store.execute_command(*command)  # type: ignore[no-untyped-call]  # redis-py
        except redis.ResponseError as error:
            if not str(error).startswith("RESYNC"):
                raise  # the cursor stays valid at any node
            cursor, keys = "INITIAL", {}
            continue
        for change in changes:
            apply(keys, change)
        if complete:
            yield keys


if __name__ == "__main__":
    host, _, port = sys.argv[1].rpartition(":")
    for copy in mirror(redis.Redis(host, int(port), decode_responses=True, socket_timeout=6), sys.argv[2]):
        print(copy, flush=True)
