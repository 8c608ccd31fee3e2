"""Types and decoders for the fields of recorded messages that the rules need. Other fields are skipped."""

from typing import Final, Protocol

import msgspec
from msgspec import UNSET, UnsetType


class Put(Protocol):
    """Interface of a client's put in a log entry."""

    @property
    def client(self) -> str:
        """The id of the client that sent the put."""

    @property
    def MID(self) -> str:  # noqa: N802 # the simulator protocol's name
        """The message id that the client gave the request."""

    @property
    def key(self) -> str:
        """The key that is written."""

    @property
    def value(self) -> str:
        """The key's new value."""

    @property
    def operation(self) -> str:
        """`put`, `cas`, or an operation that was added to the replica, whose effect the rules do not know."""

    @property
    def expected(self) -> str:
        """The value that a `cas` must find."""


class ChangeBatch(Protocol):
    """Interface of a batch of record changes made by Redis commands."""

    @property
    def changes(self) -> tuple[tuple[str, str | None], ...]:
        """The name and new content of each changed record; None means deleted."""


class LoggedMember(Protocol):
    """Interface of a member in a cluster configuration."""

    @property
    def node(self) -> str:
        """The member's node name."""

    @property
    def disk(self) -> str:
        """The id of the member's data directory."""

    @property
    def standing(self) -> str:
        """The member's voting status; only `voter` counts towards a majority."""


class LoggedConfiguration(Protocol):
    """Interface of a cluster configuration in a log entry."""

    @property
    def members(self) -> tuple[LoggedMember, ...]:
        """All members, voting or not."""

    @property
    def next(self) -> int:
        """The counter from which the next member to join gets its name, so that names are never reused."""

    @property
    def version(self) -> int | UnsetType:
        """The data format version from this entry on."""


class LogEntry(Protocol):
    """Interface of a log entry. Equal entries must have equal hashes."""

    @property
    def term(self) -> int:
        """The term in which a leader created the entry."""

    @property
    def write(self) -> Put | None:
        """The entry's put, or None if it has none."""

    @property
    def batch(self) -> ChangeBatch | UnsetType:
        """The record changes made by Redis commands, if the entry has any."""

    @property
    def configuration(self) -> LoggedConfiguration | UnsetType:
        """The cluster configuration from this entry on, if the entry changes it."""


class Batch(Protocol):
    """Interface of consecutive committed entries, starting at index `first`."""

    @property
    def first(self) -> int:
        """The log index of the first entry."""

    @property
    def entries(self) -> tuple[LogEntry, ...]:
        """The entries, in log order."""


class LoggedWrite(msgspec.Struct, frozen=True, gc=False):
    """A client's put in a log entry."""

    client: str
    MID: str
    key: str
    value: str
    operation: str = "put"
    expected: str = ""


class LoggedBatch(msgspec.Struct, frozen=True, gc=False):
    """The record changes made by Redis commands in a log entry."""

    changes: tuple[tuple[str, str | None], ...]


class Member(msgspec.Struct, frozen=True, gc=False):
    """A member in a cluster configuration. It must encode to the same JSON, since snapshots are compared as text."""

    node: str
    disk: str
    address: str
    standing: str
    replaces: str | None


class Configuration(msgspec.Struct, frozen=True, gc=False):
    """A cluster configuration. It must encode back to the same JSON, since snapshots are compared as text."""

    members: tuple[Member, ...]
    next: int
    version: int | UnsetType = UNSET
    """The data format version from this configuration on."""


class LoggedEntry(msgspec.Struct, frozen=True, gc=False):
    """A log entry, as appended to storage or delivered to the state machine."""

    term: int
    write: LoggedWrite | None = None
    batch: LoggedBatch | UnsetType = UNSET
    configuration: Configuration | UnsetType = UNSET


class HardState(msgspec.Struct, frozen=True, gc=False):
    """The term and vote passed to the storage's `save_hard_state`."""

    term: int
    voted_for: str | None = None


class Entries(msgspec.Struct, frozen=True):
    """The entries passed to the storage's `append`."""

    entries: tuple[LoggedEntry, ...]


class Founded(msgspec.Struct, frozen=True):
    """The initial cluster configuration with which a process starts."""

    configuration: Configuration


class Truncation(msgspec.Struct, frozen=True, gc=False):
    """The argument of the storage's `truncate`: all entries after index `after` are removed."""

    after: int


class SnapshotSaved(msgspec.Struct, frozen=True):
    """The arguments of the storage's `save_snapshot`: the changed records, and the first log index to keep."""

    last_included: int
    changes: tuple[tuple[str, str | None], ...]
    first: int


class SnapshotInstalled(msgspec.Struct, frozen=True):
    """The arguments of the storage's `install_snapshot`: a complete snapshot that replaces the log."""

    last_included: int
    term: int
    records: tuple[tuple[str, str], ...]


class Chunk(msgspec.Struct, frozen=True):
    """A chunk of a snapshot; `done` marks the last one."""

    last_included_index: int
    last_included_term: int
    records: tuple[tuple[str, str], ...]
    done: bool


class WithChunk(msgspec.Struct, frozen=True):
    """Any message that carries a snapshot chunk."""

    chunk: Chunk


class Restored(msgspec.Struct, frozen=True):
    """State loaded from storage at startup: the term, the vote and a batch of log entries from index `first`."""

    term: int
    first: int
    entries: tuple[LoggedEntry, ...]
    voted_for: str | None = None
    disk: str | None = None


class Applied(msgspec.Struct, frozen=True):
    """Consecutive committed entries delivered to the state machine, starting at index `first`."""

    first: int
    entries: tuple[LoggedEntry, ...]


class Sent(msgspec.Struct, frozen=True, gc=False):
    """A datagram sent to another replica. Fields that its type lacks are -1, False or empty."""

    type: str
    src: str
    dst: str
    term: int = -1
    granted: bool = False
    match_index: int = -1
    commit_index: int = -1


hard_state: Final = msgspec.json.Decoder(HardState).decode
founded: Final = msgspec.json.Decoder(Founded).decode
entries: Final = msgspec.json.Decoder(Entries).decode
truncation: Final = msgspec.json.Decoder(Truncation).decode
snapshot_saved: Final = msgspec.json.Decoder(SnapshotSaved).decode
snapshot_installed: Final = msgspec.json.Decoder(SnapshotInstalled).decode
with_chunk: Final = msgspec.json.Decoder(WithChunk).decode
restored: Final = msgspec.json.Decoder(Restored).decode
applied: Final = msgspec.json.Decoder(Applied).decode
sent: Final = msgspec.json.Decoder(Sent).decode
