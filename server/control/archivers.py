"""The archivers actor: the archivers that a cluster knows, for which every node keeps its log.

An archiver reports to one node. The nodes pass the table on in their health reports, and each saves it in a file. The
table is not in the Raft log, since each report would be an entry to archive, and a cluster would never be idle.
"""

from operator import attrgetter
from typing import Final, assert_never

from msgspec.structs import replace

from actors.actor import Actor
from messages.address import Address
from messages.ids import Instant
from protocol.archiving.archiver_table import ArchiverTable, KnownArchiver
from protocol.archiving.coverage import Coverage
from server.control.host import Host
from server.control.messages import (
    ArchiverReported,
    ArchiversChanged,
    ArchiversMessage,
    ControlOptions,
    ForgetArchivers,
    MergeArchivers,
)

KNOWN_MAX: Final = 16
"""Maximum number of known archivers, and of forgotten ones. Those that are furthest behind are dropped."""

TIME_STEP_S: Final = 10
"""The precision of the times in the table. An idle cluster saves the table once per step."""

_NEWNESS: Final = attrgetter("revision", "is_forgotten", "index", "current_at_s", "location")
"""The order in which the records of one archiver replace each other."""


class Archivers(Actor):
    """The actor that owns one node's copy of the table. Copies converge in whatever order they are merged."""

    def __init__(self, *, options: ControlOptions, host: Host, health: Address[ArchiversChanged]) -> None:
        super().__init__()
        self._host: Final = host
        self._health: Final = health
        self._table = options.archivers
        self._archived_at: Instant | None = None
        self._coverages: dict[str, tuple[Coverage, Instant]] = {}

    def on_receive(self, message: ArchiversMessage) -> None:
        """Dispatch an archiver's report, an operator's command, or a peer's table."""
        match message:
            case ArchiverReported():
                self._on_report(message)
            case ForgetArchivers():
                self._forget(message.ids)
            case MergeArchivers():
                self._merge(message.table)
            case _:
                assert_never(message)

    def _on_report(self, message: ArchiverReported) -> None:
        """Record an archiver's progress. A forgotten archiver that reports is known again."""
        self._archived_at = max(message.archived_at, self._archived_at or message.archived_at)
        if (stored := message.stored) is None:
            self._merge(self._table)
            return
        self._coverages.pop(stored.id, None)
        if message.coverage is not None:
            self._coverages[stored.id] = message.coverage, message.at
        known = next((each for each in self._table.archivers if each.id == stored.id), None)
        revision = 0 if known is None else known.revision + known.is_forgotten
        new = KnownArchiver(id=stored.id, location=stored.location, index=stored.index, revision=revision)
        late_s = max(message.at - message.archived_at - (message.coverage.interval_s if message.coverage else 0), 0)
        current_at_s = max(int(message.unix_s - late_s), 0) // TIME_STEP_S * TIME_STEP_S
        self._merge(ArchiverTable(archivers=(replace(new, current_at_s=current_at_s),)))

    def _forget(self, ids: tuple[str, ...]) -> None:
        gone = (replace(each, is_forgotten=True) for each in self._table.archivers if each.id in ids)
        self._merge(ArchiverTable(archivers=tuple(gone), age_resets=self._table.age_resets + 1))

    def _merge(self, other: ArchiverTable) -> None:
        before = self._table
        ordered = sorted((*before.archivers, *other.archivers), key=_NEWNESS)
        newest = sorted({each.id: each for each in ordered}.values(), key=attrgetter("index", "id"))
        known = [each for each in newest if not each.is_forgotten][-KNOWN_MAX:]
        forgotten = [each for each in newest if each.is_forgotten][-KNOWN_MAX:]
        resets = max(before.age_resets, other.age_resets)
        self._table = table = ArchiverTable(archivers=(*known, *forgotten), age_resets=resets)
        if resets != before.age_resets:
            self._archived_at = None
        if table != before:
            self._host.save_archivers(table)
        self._coverages = {each.id: self._coverages[each.id] for each in known if each.id in self._coverages}
        coverages = tuple((id_, *each) for id_, each in self._coverages.items())
        self._health.tell(ArchiversChanged(table=table, archived_at=self._archived_at, coverages=coverages))
