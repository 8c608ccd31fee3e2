"""The replicated script cache: script sources by SHA-1 digest, bounded in count and total size."""

from typing import Final, NamedTuple

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError
from kvstore.keyspace.records import SCRIPT
from messages.snapshot import Change

SCRIPTS_MAX: Final = 1000
SCRIPTS_BYTES_MAX: Final = 4_000_000

_LOADED: Final = "l"
_RUN: Final = "r"


class _CachedScript(NamedTuple):
    """A decoded script record: its origin (`SCRIPT LOAD` or `EVAL`), the log index of its caching, its source."""

    origin: str
    entry: int
    text: str


def _decode(content: str) -> _CachedScript:
    head, _, text = content.partition(":")
    return _CachedScript(origin=head[0], entry=int(head[1:]), text=text)


def text_of(context: ExecutionContext, digest: str) -> str | None:
    """Return the source of the cached script with this digest, or None."""
    content = context.record(SCRIPT + digest)
    return None if content is None else _decode(content).text


def load(context: ExecutionContext, digest: str, text: str) -> list[Change]:
    """Return the changes that cache a script until `SCRIPT FLUSH`. Raise `CommandError` if the cache is full."""
    content = context.record(SCRIPT + digest)
    if content is not None and _decode(content).origin == _LOADED:
        return []
    evictions = _evictions(context, digest, text)
    if evictions is None:
        raise CommandError(
            f"ERR script cache is full (maximum {SCRIPTS_MAX} scripts or {SCRIPTS_BYTES_MAX} bytes); "
            "use SCRIPT FLUSH to empty it"
        )
    return [*evictions, (SCRIPT + digest, f"{_LOADED}{context.index}:{text}")]


def cache_evaluated(context: ExecutionContext, digest: str, text: str) -> list[Change]:
    """Return the changes that cache a script from `EVAL`, if it fits. Only such scripts may be evicted."""
    if context.record(SCRIPT + digest) is not None:
        return []
    evictions = _evictions(context, digest, text)
    return [] if evictions is None else [*evictions, (SCRIPT + digest, f"{_RUN}{context.index}:{text}")]


def _evictions(context: ExecutionContext, digest: str, text: str) -> list[Change] | None:
    """Return the deletions of the oldest `EVAL` scripts that free enough space for this one; None if none suffice."""
    cached = {name: content for name, content in context.overlay.scripts().items() if name != SCRIPT + digest}
    count, size = len(cached) + 1, len(text) + sum(map(len, cached.values()))
    if count <= SCRIPTS_MAX and size <= SCRIPTS_BYTES_MAX:
        return []
    evicted: list[Change] = []
    for name, content in sorted(cached.items(), key=lambda each: (_decode(each[1]).entry, each[0])):
        if _decode(content).origin == _RUN:
            evicted.append((name, None))
            count, size = count - 1, size - len(content)
            if count <= SCRIPTS_MAX and size <= SCRIPTS_BYTES_MAX:
                return evicted
    return None


def flush(context: ExecutionContext) -> list[Change]:
    """Return the changes that empty the script cache."""
    return [(name, None) for name in context.overlay.scripts()]
