"""The console's page of locks and elections, read from the keys that the Python client's `Lock` keeps.

A lock `NAME` has the sorted set `NAME:queue` of contender IDs, a string `NAME:lease:ID` for each live contender, and
the string `NAME:owner` while it is held.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from server.console.keys import PREVIEW_BYTES, Page, Reader, pairs, prefix_pattern, search, with_rows
from server.console.text import KeyName, key_name, shown_on_one_line

CONTENDERS_MAX: Final = 11
"""Maximum number of a lock's contenders that are read: its holder, and the next waiters."""

_QUEUE: Final = ":queue"
_CONTENDER_ID: Final = re.compile("[0-9a-f]{32}")
_READ_BYTES: Final = PREVIEW_BYTES + 100


class Contender(msgspec.Struct, frozen=True, kw_only=True):
    """The holder of a lock, or a waiter. `value` is the text that it has chosen, by default its host and process."""

    token: str
    value: str
    lease_ms: int | None


class LockRow(msgspec.Struct, frozen=True, kw_only=True):
    """A lock. `holder` is None during a handover. `queued` counts the entries of its queue beyond those read."""

    name: KeyName
    holder: Contender | None
    waiters: Sequence[Contender]
    queued: int


def locks_page(reader: Reader, query: Mapping[str, str]) -> Page[LockRow]:
    """List the locks with the `prefix` of the query that have a holder or a waiter."""
    page = search(reader, prefix_pattern(query) + _QUEUE, query.get("cursor"), "zset")
    reads = (("ZRANGE", key, 0, CONTENDERS_MAX - 1) for key in page.rows)
    queues = reader.client.try_all(reads, must_be_permitted=True)
    found = (_lock(reader, key.removesuffix(_QUEUE), ids or ()) for key, ids in zip(page.rows, queues, strict=True))
    return with_rows(page, [lock for lock in found if lock is not None])


def _lock(reader: Reader, name: str, ids: Sequence[str]) -> LockRow | None:
    """Read a lock; None if it has no live contender, or if the queue is an application's own sorted set."""
    if not ids or not all(map(_CONTENDER_ID.fullmatch, ids)):
        return None
    keys = (f"{name}:owner", *(f"{name}:lease:{each}" for each in ids))
    reads = (command for key in keys for command in (("GETRANGE", key, 0, _READ_BYTES), ("PTTL", key)))
    length, *replies = reader.client.try_all((("ZCARD", name + _QUEUE), *reads), must_be_permitted=True)
    owner, *leases = pairs(replies)
    holder = _contender(*owner, fields=2)
    live = [contender for lease in leases if (contender := _contender(*lease, fields=4)) is not None]
    if not live and (holder is None or len(ids) < CONTENDERS_MAX):
        return None
    waiters = [each for each in live if holder is None or each.token != holder.token]
    return LockRow(name=key_name(name), holder=holder, waiters=waiters, queued=max(0, (length or 0) - len(ids)))


def _contender(content: str | None, lease_ms: int | None, *, fields: int) -> Contender | None:
    """Parse `fields` words: a token first, and the value last. A lease of release 0.2.0 has only the token."""
    words = (content or "").split(" ", fields - 1)
    if not (words[0].isascii() and words[0].isdigit()):
        return None
    value = shown_on_one_line(words[-1], PREVIEW_BYTES) if len(words) == fields else ""
    return Contender(token=words[0], value=value, lease_ms=lease_ms)
