"""Iteration over the keys of the selected database, for `KEYS`, `SCAN` and `RANDOMKEY`."""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import LimitError
from kvstore.keyspace.records import TYPES
from protocol.scan_cursor import SCAN_POSITIONS
from util.work import WORK

_EXPIRED_MAX: Final = 10_000
"""Maximum number of expired keys that one command deletes while it iterates over keys; this bounds the log entry."""
_EXPIRED_BYTES_MAX: Final = 8_000_000
_SCAN_STEP_MAX: Final = 1_000


def all_keys(context: ExecutionContext, matches: Callable[[str], object] | None = None) -> Iterator[tuple[str, str]]:
    """Iterate over all (key, type) pairs, or those that match. Only lazy expiry may change the database meanwhile."""
    committed, prefix = context.overlay.committed, context.overlay.prefix
    new = [name for name in context.overlay.changed if name.startswith(prefix) and committed.get(name) is None]
    return _live_keys(context, chain(committed.names() if committed.prefix == prefix else (), new), matches)


def scan_keys(
    context: ExecutionContext, start: int, count: int, matches: Callable[[str], object] | None = None
) -> tuple[Iterator[tuple[str, str]], int]:
    """Visit about `count` keys from position `start` on; return those that match, and the next position or 0."""
    committed = context.overlay.committed
    names, end = committed.scan(start, count) if committed.prefix == context.overlay.prefix else ([], SCAN_POSITIONS)
    new = context.overlay.written_keys(start, end)
    return _live_keys(context, dict.fromkeys(chain(names, new)) if new else names, matches), end % SCAN_POSITIONS


def random_key(context: ExecutionContext) -> str | None:
    """Return a random key, or None if there is none. The scan step doubles while only expired keys are found."""
    before = len(context.expired)
    for first in context.random.randrange(SCAN_POSITIONS), 0:
        start, count = first, 1
        while start or count == 1:
            keys, start = scan_keys(context, start, count)
            for key, _ in keys:
                return key
            _check_expired_limit(context, before)
            count = min(2 * count, _SCAN_STEP_MAX)
    return None


def _live_keys(
    context: ExecutionContext, names: Iterable[str], matches: Callable[[str], object] | None = None
) -> Iterator[tuple[str, str]]:
    before, key_start = len(context.expired), len(context.overlay.prefix)
    for name in names:
        WORK.units += 1
        key = name[key_start:]
        if matches is not None and not matches(key):  # expired keys that the reply would not list need no deletion
            continue
        content = context.live(name)
        if content is not None:
            yield key, TYPES[content[0]]
        else:
            _check_expired_limit(context, before)


def _check_expired_limit(context: ExecutionContext, before: int) -> None:
    size = context.overlay.bytes - context.overlay.bytes_before
    if len(context.expired) - before > _EXPIRED_MAX or size > _EXPIRED_BYTES_MAX:
        raise LimitError("ERR too many keys have expired just now and are still being deleted; try again")
