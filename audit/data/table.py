"""Human-readable output of `audit log`."""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from msgspec import UNSET

from audit.data.directory import Gap, StoredState
from messages.entry import Entry
from messages.members import Member
from messages.snapshot import Change
from storage.database.rows import Identity, RecordRow, State, entry_from, record_from, text_of
from util.tables import aligned

_WIDTH_MAX: Final = 60
_DAMAGED: Final = "DAMAGED"
_MISSING: Final = "MISSING"
_TITLES: Final = ("index", "term", "client", "MID", "key", "value")
_TITLES_OF_RECORDS: Final = ("record", "content")


def table_of(shown: StoredState, *, asked: bool) -> str:
    """Format the term, vote, snapshot and entries as text. `asked` is set if the user requested a range of entries."""
    lines = [*_heading(shown)]
    if shown.records is not None:
        lines += _records(shown, shown.records)
    if asked and shown.state is not None:
        lines += _out_of_range(shown, shown.state)
    return "\n".join([*lines, *_entries(shown)])


def _heading(shown: StoredState) -> Iterator[str]:
    identity, state = shown.identity, shown.state
    if identity is None:
        yield f"{shown.directory}: identity {_DAMAGED}"
    else:
        yield f"{shown.directory}: replica {identity.replica} of the cluster {', '.join(identity.members)}"
    if state is None:
        yield f"  term, vote, snapshot and log bounds {_DAMAGED}"
        return
    yield f"  term {state.term}, {f'voted for {state.voted_for}' if state.voted_for else 'no vote'}"
    yield f"  disk {identity.disk if identity else _DAMAGED}; known disks: {_known_disks(identity, state) or 'none'}"
    yield f"  {_snapshot(state)}"
    yield f"  {_ends(state)}; {state.transactions} transactions"


def _known_disks(identity: Identity | None, state: State) -> str:
    """Format the disk ids (ids of data directories) that this replica has stored, each with the replica it belongs to.

    The replica's own is left out if it equals the id in its identity file.
    """
    own = None if identity is None else (identity.replica, identity.disk)
    return ", ".join(f"{disk} of {replica}" for replica, disk in sorted(state.disks) if (replica, disk) != own)


def _snapshot(state: State) -> str:
    if not state.snapshot_index:
        return "no snapshot"
    return (
        f"snapshot of the entries up to {state.snapshot_index}, of term {state.snapshot_term}; {state.records} records"
    )


def _ends(state: State) -> str:
    if state.first_index <= state.last_index:
        return f"entries {state.first_index} to {state.last_index}"
    return f"no entries after {state.last_index}" if state.last_index else "no entries"


def _out_of_range(shown: StoredState, state: State) -> Iterator[str]:
    """Explain which requested entries are absent for a normal reason: compacted, or beyond the end of the log."""
    last = min(shown.last, state.first_index - 1)
    if shown.first <= last:
        yield f"  compacted into the snapshot: {_numbers((shown.first, last))}"
    if shown.first > state.last_index:
        yield f"  the log ends before entry {shown.first}"


def _records(shown: StoredState, rows: Sequence[RecordRow]) -> Iterator[str]:
    """Yield a table of the snapshot's records, one per line, and a warning if records are missing."""
    cells = [(_plain(text_of(row[0])), _content(row)) for row in rows]
    if cells:
        yield from (f"  {line}" for line in aligned([_TITLES_OF_RECORDS, *cells]))
    if shown.state is not None and shown.lacks_records():
        yield f"  {_MISSING}: {len(rows)} of {shown.state.records} records found"


def _content(row: RecordRow) -> str:
    record = record_from(row)
    return _DAMAGED if record is None else _plain(record[1])


def _entries(shown: StoredState) -> Iterator[str]:
    lines = [(row[0], (str(row[0]), *_cells(entry_from(row)))) for row in shown.entries]
    lines += [(first, (_numbers((first, last)), _MISSING, "", "", "", "")) for first, last in shown.gaps()]
    if lines:
        yield from (f"  {line}" for line in aligned([_TITLES, *(cells for _, cells in sorted(lines))], right=(0, 1)))


def _cells(entry: Entry | None) -> tuple[str, ...]:
    if entry is None:
        return (_DAMAGED, "", "", "", "")
    if entry.batch is not UNSET:
        return (str(entry.term), "", "", f"{len(entry.batch.changes)} changes", _changes(entry.batch.changes))
    if entry.configuration is not UNSET:
        names = " ".join(_standing(each) for each in entry.configuration.members)
        if entry.configuration.version is not UNSET:
            names += f"; data of version {entry.configuration.version}"
        return (str(entry.term), "", "", f"{len(entry.configuration.members)} members", names)
    write = entry.write
    if write is None:
        return (str(entry.term), "", "", "(no-op)", "")
    expected = f" from {_plain(write.expected)}" if write.expected else ""
    operation = f"({write.operation}{expected}) ".removeprefix("(put) ")
    return (str(entry.term), write.client, _plain(write.MID), _plain(write.key), operation + _plain(write.value))


def _standing(member: Member) -> str:
    return member.node if member.standing == "voter" else f"{member.node} ({member.standing})"


def _changes(changes: tuple[Change, ...]) -> str:
    return _plain(" ".join(f"{name}={content}" if content is not None else f"-{name}" for name, content in changes))


def _numbers(gap: Gap) -> str:
    return str(gap[0]) if gap[0] == gap[1] else f"{gap[0]} to {gap[1]}"


def _plain(text: str) -> str:
    """Fit a text into a table cell: truncate it, and quote it if it is empty, unprintable or has outer whitespace."""
    if not text or not text.isprintable() or text != text.strip():
        text = msgspec.json.encode(text.encode("utf-8", "replace").decode()).decode()
    return text if len(text) <= _WIDTH_MAX else f"{text[: _WIDTH_MAX - 3]}..."
