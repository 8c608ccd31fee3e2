"""The replicated script cache: script sources by SHA-1 digest. When full, it evicts the least recently used ones."""

from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.keyspace.records import SCRIPT
from messages.snapshot import Change

SCRIPTS_MAX: Final = 10_000
SCRIPTS_BYTES_MAX: Final = 16_000_000
"""The limits are high because a client may load many scripts before it calls the first, while others load theirs."""

_LOADED: Final = "l"
_RUN: Final = "r"
"""A record is the script's origin (`SCRIPT LOAD` or `EVAL`), a log index, a colon and the source."""


def text_of(context: ExecutionContext, digest: str) -> str | None:
    """Return the source of the cached script with this digest, or None. This counts as a use."""
    content = _use(context, digest)
    return None if content is None else content.partition(":")[2]


def load(context: ExecutionContext, digest: str, text: str) -> list[Change]:
    """Return the changes that cache a script from `SCRIPT LOAD`."""
    content, record = _use(context, digest), f"{_LOADED}{context.index}:{text}"
    if content is None:
        return _add(context, digest, record)
    return [] if content.startswith(_LOADED) else [(SCRIPT + digest, record)]


def cache_evaluated(context: ExecutionContext, digest: str, text: str) -> list[Change]:
    """Return the changes that cache a script from `EVAL`."""
    return [] if _use(context, digest) else _add(context, digest, f"{_RUN}{context.index}:{text}")


def _use(context: ExecutionContext, digest: str) -> str | None:
    context.overlay.keyspace.scripts.touch(SCRIPT + digest)
    return context.record(SCRIPT + digest)


def _add(context: ExecutionContext, digest: str, record: str) -> list[Change]:
    """Return the evictions and the new record. Scripts of the same batch stay, so one batch may exceed the limits."""
    table = context.overlay.keyspace.scripts
    evicted: dict[str, None] = {}
    count, size = context.script_growth
    count, size = count + 1, size + len(record)
    while len(table.records) + count > SCRIPTS_MAX or table.bytes + size > SCRIPTS_BYTES_MAX:
        name = table.least_recently_used()
        if name is None or name in evicted or name in context.overlay.changed:
            break
        table.touch(name)  # it stays in the table until the batch is committed
        evicted[name] = None
        count, size = count - 1, size - len(table.records[name])
    context.script_growth = count, size
    return [*evicted.items(), (SCRIPT + digest, record)]


def flush(context: ExecutionContext) -> list[Change]:
    """Return the changes that empty the script cache."""
    return [(name, None) for name in context.overlay.scripts()]
