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


class _Known(NamedTuple):
    """A decoded script record: its origin (`SCRIPT LOAD` or `EVAL`), the index of the entry that cached it, its
    source.
    """

    how: str
    entry: int
    text: str


def _read(content: str) -> _Known:
    head, _, text = content.partition(":")
    return _Known(how=head[0], entry=int(head[1:]), text=text)


def text_of(state: ExecutionContext, digest: str) -> str | None:
    """Return the source of the cached script with this digest, or None."""
    content = state.record(SCRIPT + digest)
    return None if content is None else _read(content).text


def load(state: ExecutionContext, digest: str, text: str) -> list[Change]:
    """Return the changes that cache a script until `SCRIPT FLUSH`. Raise `CommandError` if the cache is full."""
    content = state.record(SCRIPT + digest)
    if content is not None and _read(content).how == _LOADED:
        return []
    room = _made_room(state, digest, text)
    if room is None:
        raise CommandError(
            f"ERR {SCRIPTS_MAX} scripts, or {SCRIPTS_BYTES_MAX} bytes of them, are loaded, and no more can be: "
            "SCRIPT FLUSH forgets them all"
        )
    return [*room, (SCRIPT + digest, f"{_LOADED}{state.index}:{text}")]


def note(state: ExecutionContext, digest: str, text: str) -> list[Change]:
    """Return the changes that cache a script from `EVAL`, if it fits. Such scripts may be evicted; loaded ones
    never.
    """
    if state.record(SCRIPT + digest) is not None:
        return []
    room = _made_room(state, digest, text)
    return [] if room is None else [*room, (SCRIPT + digest, f"{_RUN}{state.index}:{text}")]


def _made_room(state: ExecutionContext, digest: str, text: str) -> list[Change] | None:
    """Return the deletions of the oldest `EVAL` scripts that free enough space for this one; None if none suffice."""
    known = {name: content for name, content in state.scripts().items() if name != SCRIPT + digest}
    count, size = len(known) + 1, len(text) + sum(map(len, known.values()))
    if count <= SCRIPTS_MAX and size <= SCRIPTS_BYTES_MAX:
        return []
    forgotten: list[Change] = []
    for name, content in sorted(known.items(), key=lambda each: (_read(each[1]).entry, each[0])):
        if _read(content).how == _RUN:
            forgotten.append((name, None))
            count, size = count - 1, size - len(content)
            if count <= SCRIPTS_MAX and size <= SCRIPTS_BYTES_MAX:
                return forgotten
    return None


def flush(state: ExecutionContext) -> list[Change]:
    """Return the changes that empty the script cache."""
    return [(name, None) for name in state.scripts()]
