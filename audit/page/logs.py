"""The changes to each replica's log and commit index, from which the page rebuilds the logs at any moment."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final, NamedTuple

import msgspec

from audit.reading.records import Event, Located, Opened, Record, Took

_UNKNOWN_TERM: Final = 0
_UNCHANGED: Final = -1


class LogChange(NamedTuple):
    """A change at `position` in the causal order.

    Unless `first` is -1, the entries from `first` to `last` have `term`, and the log ends with them; it is only
    truncated if that range is empty. Unless `commit` is -1, it is the new commit index.
    """

    position: int
    first: int = _UNCHANGED
    last: int = 0
    term: int = _UNKNOWN_TERM
    commit: int = _UNCHANGED


class _Entry(msgspec.Struct, gc=False):
    term: int


class _Write(msgspec.Struct, gc=False):
    """Partial decoding of `Append` and `Truncate`, which have `after`, and of `Restored`, which has `first`."""

    after: int | None = None
    first: int = 1
    entries: tuple[_Entry, ...] = ()


_write: Final = msgspec.json.Decoder(_Write).decode


def log_changes(located: Sequence[Located]) -> list[LogChange]:
    """Return the changes in causal order; none if the trails record no entries, as for third-party replicas."""
    changes = [change for position, each in enumerate(located) for change in _changes(position, each.record)]
    return changes if any(each.term != _UNKNOWN_TERM for each in changes) else []


def _changes(position: int, record: Record) -> Iterable[LogChange]:
    match record:
        case Opened(part=1):
            return [LogChange(position, first=1, commit=0)]
        case Took(type="Append" | "Truncate" | "Restored"):
            return _written(position, record.message)
        case Event(event="snapshot.installed", fields={"last_included": int(last)}):
            return [LogChange(position, first=1, last=last, commit=last)]
        case Event(event="entry.committed" | "state.replaced", fields={"last": int(last)}):
            return [LogChange(position, commit=last)]
        case _:
            return ()


def _written(position: int, message: msgspec.Raw) -> Iterator[LogChange]:
    """Yield one change per run of entries with the same term."""
    try:
        write = _write(message)
    except msgspec.MsgspecError, ValueError:
        return
    first = write.first if write.after is None else write.after + 1
    if not write.entries:
        yield LogChange(position, first=first, last=first - 1)
    for term, run in groupby(each.term for each in write.entries):
        last = first + len(list(run)) - 1
        yield LogChange(position, first=first, last=last, term=term)
        first = last + 1
