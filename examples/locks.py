"""A lock service with leases and fencing tokens, as a state machine. See `docs/tutorial-machine.md`."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Lease:
    """The right to a lock, for a while."""

    owner: str
    token: int
    until: float


@dataclass
class Locks:
    """The state. Its fields are its snapshot."""

    leases: dict[str, Lease] = field(default_factory=dict)
    last_token: int = 0


@dataclass(frozen=True)
class Acquire:
    """A command. `now` is the client's time, because the replicas' own clocks differ."""

    lock: str
    owner: str
    now: float

    def apply(self, locks: Locks) -> int:
        """Take the lock for ten seconds, and return its fencing token."""
        if (lease := locks.leases.get(self.lock)) and self.now < lease.until:
            raise ValueError(f"{lease.owner} holds {self.lock}")
        locks.last_token += 1
        locks.leases[self.lock] = Lease(self.owner, locks.last_token, until=self.now + 10)
        return locks.last_token


@dataclass(frozen=True)
class Release:
    """A command."""

    lock: str
    token: int

    def apply(self, locks: Locks) -> None:
        """Free the lock, unless somebody else has taken it since."""
        if self.lock in locks.leases and locks.leases[self.lock].token == self.token:
            del locks.leases[self.lock]


@dataclass(frozen=True)
class Holders:
    """A query."""

    def query(self, locks: Locks) -> dict[str, str]:
        """Return the latest owner of each lock."""
        return {lock: lease.owner for lock, lease in locks.leases.items()}
