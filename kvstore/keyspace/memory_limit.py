"""The limit on the memory use of the data, and the headroom above it that lets scripts finish their work.

Beyond the hard limit, `HGETEX` fails with `OOM` if it would set the first TTL in a small hash. So does a script that
moves an element from a small collection to a large one, or that makes a small one large. `LMOVE` itself still works.
"""

from typing import Final

from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import SETTING

MAXMEMORY: Final = f"{SETTING}maxmemory"
"""The name of the record in which `CONFIG SET maxmemory` stores the limit in bytes, from data version 13 on."""

HEADROOM_BYTES_MIN: Final = 16_000_000
"""Minimum headroom in bytes: the last batch below the limit may itself exceed it by a few large values."""


def limit_of(keyspace: Keyspace, default: int | None) -> int | None:
    """Return the limit in bytes: the cluster's setting, or else the node's `default` from `--memory`."""
    return int(keyspace.settings.get(MAXMEMORY, 0)) or default


def hard_limit(limit: int) -> int:
    """Return the bytes beyond which no script may increase the memory use: a tenth more than `limit`."""
    return limit + max(limit // 10, HEADROOM_BYTES_MIN)
