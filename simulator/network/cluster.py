"""The simulator's external view of the cluster: each replica's lifecycle state, term and commit index, and the
leader.
"""

import enum
from dataclasses import dataclass, field

from simulator.network.actions import Exit
from simulator.network.wire import Header, shown_integer, shown_term
from simulator.scenarios.ids import NOBODY, NodeId, replica_ids


class State(enum.Enum):
    """Lifecycle state of a replica."""

    WAITING = "waiting"
    """Not started yet."""
    STARTING = "starting"
    """Started, but its hello message has not arrived."""
    UP = "up"
    PAUSED = "paused"
    KILLED = "killed"
    """Killed by a scenario event."""
    DIED = "died"
    """Exited on its own."""
    LOST = "lost"
    """Marked dead because another replica sent it a message before its hello."""
    ENDED = "ended"
    """Stopped at the end of the run."""


_REACHABLE = (State.UP, State.PAUSED)
GONE = (State.KILLED, State.DIED, State.LOST, State.ENDED)


@dataclass(slots=True, kw_only=True)
class Replica:
    """Externally observed state of one replica. Times are seconds since the start of the run."""

    name: NodeId
    state: State = State.WAITING
    started_at: float | None = None
    ready_at: float | None = None
    ready_cpu_s: float | None = None
    """CPU seconds used up to its hello; None if the OS does not report them."""
    took_s: float | None = None
    """Wall-clock seconds from start to hello, measured separately because the run's clock may be held during
    startup.
    """
    term: int | None = None
    commit_index: int | None = None
    named_leader: str = NOBODY
    """The `leader` field of its latest message."""
    exit: Exit | None = None
    incarnation: int = 1
    """Number of processes this replica has had, including the one that is running or about to start."""
    restarts_at: float | None = None
    """Time of the pending restart; None if none is scheduled."""
    is_wiped: bool = False
    """True if its disk was wiped, after which it no longer votes."""
    silence: str = ""
    """Diagnosis of why its hello has not arrived; empty if unknown."""
    may_fail: bool = False
    """True if its disk is failing or corrupt, so that exiting or refusing to start is correct behaviour."""

    def begin(self, now: float) -> None:
        """Record the start of a process, first or restarted, and clear what was observed of the previous one."""
        if self.state is not State.WAITING:
            self.incarnation += 1
        self.state = State.STARTING
        self.started_at = now
        self.silence = ""
        self.named_leader = NOBODY
        self.ready_at = self.ready_cpu_s = self.took_s = self.term = self.commit_index = self.exit = (
            self.restarts_at
        ) = None

    @property
    def ready_s(self) -> float | None:
        """Seconds from start to hello; None if no hello has arrived."""
        if self.ready_at is None or self.started_at is None:
            return None
        return self.ready_at - self.started_at if self.took_s is None else self.took_s

    @property
    def is_expected(self) -> bool:
        """True if the replica has a first start or a restart still ahead."""
        return self.state is State.WAITING or (self.state is State.KILLED and self.restarts_at is not None)


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderTerm:
    """Start of a leadership: the time at which a replica first named itself as leader in a term."""

    leader: NodeId
    term: int | None
    at: float


@dataclass(slots=True)
class Cluster:
    """All replicas of a run, and the leader as inferred from their messages (None if unknown)."""

    replicas: dict[NodeId, Replica]
    leader: NodeId | None = None
    leader_terms: list[LeaderTerm] = field(default_factory=list)

    @classmethod
    def of(cls, count: int) -> Cluster:
        """Create a cluster of `count` replicas that have not been started."""
        return cls({name: Replica(name=name) for name in replica_ids(count)})

    @property
    def majority(self) -> int:
        """Quorum size, based on the initial number of replicas."""
        return len(self.replicas) // 2 + 1

    def living(self) -> list[NodeId]:
        """Return the replicas that have sent hello and not exited, including paused ones: a pause is invisible
        outside.
        """
        return [name for name, replica in self.replicas.items() if replica.state in _REACHABLE]

    def is_living(self, name: str) -> bool:
        """Return True if `name` is a replica that has sent hello and not exited."""
        replica = self.replicas.get(NodeId(name))
        return replica is not None and replica.state in _REACHABLE

    def learn_leader(self, sender: NodeId, claimed: str) -> None:
        """Update the presumed leader from a message's `leader` field. Only the presumed leader itself can clear it."""
        self.replicas[sender].named_leader = claimed
        if claimed == NOBODY:
            if sender == self.leader:
                self.leader = None
        elif self.is_living(claimed):
            self.leader = NodeId(claimed)

    def observe(self, now: float, sender: NodeId, header: Header, payload: bytes) -> LeaderTerm | None:
        """Record the sender's term and commit index from a message; return the leadership it starts, if any."""
        replica = self.replicas[sender]
        term = shown_term(header, payload)
        if term is not None:
            replica.term = max(term, replica.term or 0)
        commit_index = shown_integer(header.commit_index)
        if commit_index is not None:
            replica.commit_index = max(commit_index, replica.commit_index or 0)
        return self._observe_leader(now, sender, term) if header.leader == sender else None

    def _observe_leader(self, now: float, sender: NodeId, term: int | None) -> LeaderTerm | None:
        last = self.leader_terms[-1] if self.leader_terms else None
        if last is None:
            begins = True
        elif term is not None and last.term is not None:
            begins = term > last.term
        else:
            begins = last.leader != sender
        if not begins:
            return None
        leader_term = LeaderTerm(leader=sender, term=term, at=now)
        self.leader_terms.append(leader_term)
        return leader_term
