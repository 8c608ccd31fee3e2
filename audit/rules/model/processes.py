"""Tracking of which process wrote each record, and whether its trail is a complete account of what it did."""

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Final

from audit.reading.files import trail_file
from audit.reading.records import MEMORY, VOLATILE, Event, Located, Opened


class ObservedProcess:
    """One incarnation (one process) of a replica, as observed through its trail.

    `gap_reason` is None while the trail is complete, and otherwise explains why it is not. `has_ended` is set after the
    trail's last record; the process may have run on, with its final records lost.
    """

    def __init__(self, name: str, incarnation: int) -> None:
        self.node: Final = name
        self.incarnation: Final = incarnation
        self.gap_reason: str | None = None
        self.has_ended = False
        self.is_replaced = False
        """True once a later incarnation has taken over this one's storage."""
        self.storage: str | None = MEMORY
        """The kind of storage that the process uses, or None if its `opened` record is unreadable."""
        self.opened: Opened | None = None
        """The `opened` record of the first existing part of the trail."""
        self._part = 0

    @property
    def name(self) -> str:
        """The replica's name, with the incarnation number if it is not the first: `0001`, `0001.2`."""
        return self.node if self.incarnation == 1 else f"{self.node}.{self.incarnation}"

    @property
    def is_volatile(self) -> bool:
        """True if the storage is lost when the process ends."""
        return self.storage in VOLATILE

    @property
    def is_fully_observed(self) -> bool:
        """True if the trail shows everything that the process has done so far: it has no gap and has not ended."""
        return self.gap_reason is None and not self.has_ended

    @property
    def may_hold_unseen(self) -> bool:
        """True if the process may store log entries that its trail does not show.

        That is the case if the trail has a gap or has ended, until a restarted process takes over the storage.
        """
        return not self.is_fully_observed and not self.is_replaced

    def mark_gap(self, reason: str) -> None:
        """Mark the trail as incomplete from here on. Only the first reason is kept."""
        if self.gap_reason is None:
            self.gap_reason = reason

    def open(self, opened: Opened) -> None:
        """Process the header of a trail file. Mark a gap if the previous file is missing or messages are unrecorded."""
        if opened.part != self._part + 1:
            self.mark_gap(f"part {self._part + 1} of its trail is missing")
        if opened.level != "full":
            self.mark_gap(f"its trail was written at level {opened.level}, without messages")
        self._part = opened.part
        self.storage = opened.storage
        self.opened = self.opened or opened

    def note(self, event: Event) -> None:
        """Mark a gap if the event reports that the replica dropped records."""
        if event.event == "trail.shed":
            self.mark_gap("it dropped records that it could not write fast enough")


class ObservedProcesses[W: ObservedProcess]:
    """Registry of the observed processes of a cluster, which maps each record to its process by file name."""

    def __init__(
        self,
        make: Callable[[str, int], W],
        cluster: Collection[str],
        gaps: Mapping[str, str] | None = None,
        *,
        sees_all: bool = False,
    ) -> None:
        self.cluster: Final = frozenset(cluster)
        self._sees_all: Final = sees_all
        self._make: Final = make
        self._gaps: Final = gaps or {}
        self._by_file: Final[dict[str, W]] = {}
        self._by_name: Final[dict[str, W]] = {}
        self._missing: frozenset[tuple[str, int]] = frozenset()
        """Earlier incarnations of observed replicas that left no trail."""

    def __iter__(self) -> Iterator[W]:
        """Iterate over the processes in order of first appearance."""
        return iter(self._by_name.values())

    def of(self, located: Located) -> W:
        """Return the process that wrote this record, registering it if it is new."""
        observed = self._by_file.get(located.file)
        return self._meet(located) if observed is None else observed

    def _meet(self, located: Located) -> W:
        """Register a file seen for the first time, either a new part of a known trail or a new process's trail."""
        record = located.record
        named = trail_file(located.file)
        incarnation = record.incarnation if isinstance(record, Opened) else (named.incarnation if named else 1)
        made = self._make(record.node, incarnation)
        observed = self._by_name.setdefault(made.name, made)
        self._by_file[located.file] = observed
        if not isinstance(record, Opened):
            observed.mark_gap("the beginning of its trail is missing")
            observed.storage = None if observed is made else observed.storage
        if made.name in self._gaps:
            observed.mark_gap(self._gaps[made.name])
        met = {(each.node, each.incarnation) for each in self}
        earlier = ((node, number) for node, last in met for number in range(1, last))
        self._missing = frozenset(earlier) - met
        return observed

    def enter(self, node: str, incarnation: int) -> W:
        """Register a process that is observed directly, as in a simulation, rather than through a trail."""
        made = self._make(node, incarnation)
        if made.name in self._by_name:
            raise AssertionError("this incarnation of the replica is already registered")
        self._by_name[made.name] = made
        return made

    def before(self, observed: W) -> W | None:
        """Return the latest observed earlier incarnation of the same replica, or None."""
        earlier = (each for each in self if each.node == observed.node and each.incarnation < observed.incarnation)
        return max(earlier, key=lambda each: each.incarnation, default=None)

    @property
    def silent(self) -> list[str]:
        """The names of the cluster members and earlier incarnations that left no trail."""
        missing = {ObservedProcess(node, number).name for node, number in self._missing}
        return sorted(missing | self._never_met)

    @property
    def unseen(self) -> set[str]:
        """The members whose actions may be partly unobserved, because the trail of some incarnation is missing."""
        return self._never_met | {node for node, _ in self._missing}

    @property
    def _never_met(self) -> set[str]:
        """Return the members for which no process was observed.

        Empty if every process is observed directly (`sees_all`): the missing members then simply have not started yet.
        """
        return set() if self._sees_all else set(self.cluster) - {observed.node for observed in self}

    @property
    def are_fully_observed(self) -> bool:
        """True if everything that any member of the cluster has done so far was observed."""
        return all(observed.is_fully_observed for observed in self) and not self.unseen
