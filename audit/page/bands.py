"""The bands of the diagram, which show each replica's role and term over time, and the end of each trail."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from audit.reading.members import View
from audit.reading.network.carried import NETWORK
from audit.reading.records import Event, Located, Record
from audit.reading.times import PRINTED, SEEN, Incarnation


@dataclass(frozen=True, slots=True, kw_only=True)
class Band:
    """An interval in which a replica had one role and term; `first` and `last` are positions in the causal order."""

    node: str
    first: int
    last: int
    role: str
    term: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Ending:
    """The last record of a process, and how it ended: `stopped`, `failed`, `killed`, or `cut` if not recorded."""

    node: str
    last: int
    how: str


@dataclass(slots=True, kw_only=True)
class _Process:
    """The current role and term, and the finished bands, of one replica process."""

    node: str
    begun: int
    last: int
    role: str = "follower"
    term: int = 0
    view: View = field(default_factory=View)
    bands: list[Band] = field(default_factory=list)
    is_killed: bool = False

    def take(self, position: int, record: Record) -> None:
        """Process the next record of this process. A change of role or term starts a new band."""
        self.last = position
        if not isinstance(record, Event):
            return
        self.view.take(record)
        self.is_killed = self.is_killed and record.event != "node.started"
        role, term = self.view.role_of(self.node), self.view.term
        if (role, term) != (self.role, self.term):
            self.close()
            self.begun, self.role, self.term = position, role, term

    @property
    def ending(self) -> str:
        """How the process ended. A simulator may kill with SIGTERM, which the process itself records as a stop."""
        return "killed" if self.is_killed else self.view.ending or "cut"

    def close(self) -> None:
        """End the current band at the latest record."""
        self.bands.append(Band(node=self.node, first=self.begun, last=self.last, role=self.role, term=self.term))


def bands_and_endings(
    located: Sequence[Located], whose: Sequence[Incarnation]
) -> tuple[tuple[Band, ...], tuple[Ending, ...]]:
    """Return, for every replica process, its intervals of constant role and term (bands) and how it ended.

    Each process starts as a follower (Raft §5.2) in term 0.
    """
    processes: dict[Incarnation, _Process] = {}
    latest: dict[str, _Process] = {}
    own = {node for node, number in whose if number > SEEN}
    for position, (each, who) in enumerate(zip(located, whose, strict=True)):
        if not (who[1] == PRINTED or who[0] == NETWORK or (who[1] == SEEN and who[0] in own)):
            if who not in processes:
                processes[who] = latest[who[0]] = _Process(node=who[0], begun=position, last=position)
            processes[who].take(position, each.record)
        if _is_kill(each.record) and who[0] in latest:
            latest[who[0]].is_killed = True
    for process in processes.values():
        process.close()
    endings = (Ending(node=each.node, last=each.last, how=each.ending) for each in processes.values())
    return tuple(band for process in processes.values() for band in process.bands), tuple(endings)


def _is_kill(record: Record) -> bool:
    """Return True for the simulator's note that it has killed a replica."""
    match record:
        case Event(event="process.ended" | "node.stopped", fields={"how": "killed"}):
            return True
        case _:
            return False
