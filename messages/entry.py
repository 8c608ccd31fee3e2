"""What the replicated log is made of."""

from msgspec import UNSET, Struct, UnsetType

from messages.batch import Batch
from messages.ids import RequestId, Term, WireClientId, WireTerm
from messages.members import Configuration, version_of
from messages.message import with_dataclass_fields


@with_dataclass_fields
class Write(Struct, frozen=True, kw_only=True):
    """A client's put, as the state machine will apply it."""

    client: WireClientId
    MID: RequestId
    key: str
    value: str


@with_dataclass_fields
class Entry(Struct, frozen=True, kw_only=True):
    """One entry of the log: the term in which a leader created it, and its command (Raft §5.3).

    `write` is None in the no-op with which a leader opens its term (Raft §8). For clients of the
    Redis protocol it always is, and `batch` says what their commands have changed. `configuration` says who belongs to
    the cluster from here on (thesis §4.1); an entry that has one does nothing else.
    """

    term: WireTerm
    write: Write | None = None
    batch: Batch | UnsetType = UNSET
    configuration: Configuration | UnsetType = UNSET


def no_op(term: Term) -> Entry:
    """The entry by whose commit a new leader learns which entries are committed (Raft §8)."""
    return Entry(term=term)


def version_in(entries: tuple[Entry, ...]) -> int:
    """Which version of the data whoever keeps `entries` has to know; 0 where they do not say it."""
    newest = 0
    for entry in entries:  # most say nothing, and this is asked of each several times
        if entry.configuration is not UNSET:
            newest = max(newest, version_of(entry.configuration))
    return newest


def characters_in(entries: tuple[Entry, ...]) -> int:
    """How much entries say, about."""
    characters = 0
    for entry in entries:
        if entry.write is not None:
            characters += len(entry.write.key) + len(entry.write.value)
        elif entry.batch is not UNSET:
            for name, content in entry.batch.changes:
                characters += len(name) + len(content or "")
    return characters
