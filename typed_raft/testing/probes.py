"""Mocks for an actor's peers and ports. They record what the actor does, without threads, sockets or clocks."""

from collections.abc import Iterable

from structlog.typing import EventDict, FilteringBoundLogger

from messages.ids import Instant
from messages.timer import TimerFired
from messages.wire import Outbound
from trail.audit import audit_log


class Probe[M]:
    """A mocked actor: an `Address[M]` that records its messages in `told`, in order."""

    def __init__(self) -> None:
        self.told: list[M] = []

    def tell(self, message: M, /) -> None:
        """Record `message`."""
        self.told.append(message)

    def take(self) -> list[M]:
        """Remove and return the recorded messages."""
        told, self.told = self.told, []
        return told

    def only[K](self, kind: type[K]) -> list[K]:
        """Return the recorded messages of one class, without removing them."""
        return of_kind(self.told, kind)


class NetworkProbe:
    """A mocked network: a `Datagrams` port that records the messages to peers and clients in `sent`, in order."""

    def __init__(self) -> None:
        self.sent: list[Outbound] = []

    def send(self, message: Outbound, /) -> None:
        """Record `message`."""
        self.sent.append(message)

    def take(self) -> list[Outbound]:
        """Remove and return the recorded messages."""
        sent, self.sent = self.sent, []
        return sent

    def only[K](self, kind: type[K]) -> list[K]:
        """Return the recorded messages of one class, without removing them."""
        return of_kind(self.sent, kind)


class ManualTimer:
    """A `Timer` port that expires only when the test delivers its message: `actor.on_receive(timer.expiry())`."""

    def __init__(self) -> None:
        self.alarms: list[tuple[Instant, int]] = []
        """The due time and the epoch of every setting, in order."""

    def set(self, due: Instant, epoch: int) -> None:
        """Record a setting, which replaces the previous one."""
        self.alarms.append((due, epoch))

    def expiry(self) -> TimerFired:
        """Return the message that a real timer would send when the latest setting is due."""
        if not self.alarms:
            raise AssertionError("The actor has not set its timer.")
        due, epoch = self.alarms[-1]
        return TimerFired(epoch=epoch, at=due)

    @property
    def due(self) -> Instant:
        """The due time of the latest setting."""
        return self.expiry().at

    @property
    def epoch(self) -> int:
        """The epoch of the latest setting."""
        return self.expiry().epoch


class AuditProbe:
    """A mocked audit trail. Pass `log` as an actor's `audit`: it is a replica's logger, but keeps events in memory."""

    def __init__(self) -> None:
        self._events: list[dict[str, object]] = []
        self.log: FilteringBoundLogger = audit_log(
            self._keep, node="probe", clock=float, logical_clock=int, level="full"
        )

    def _keep(self, record: EventDict) -> None:
        event = {name: value for name, value in record.items() if name not in {"record", "at", "clock", "node"}}
        event["log_level"] = event.pop("level")
        if event["actor"] == "node":  # no actor was bound
            del event["actor"]
        self._events.append(event)

    def events(self, name: str) -> list[dict[str, object]]:
        """Return the fields of each recorded event with this name, including `log_level`."""
        return [dict(event) for event in self._events if event["event"] == name]

    def names(self) -> list[str]:
        """Return the names of all recorded events, in order."""
        return [str(event["event"]) for event in self._events]


def of_kind[K](messages: Iterable[object], kind: type[K]) -> list[K]:
    """Return the `messages` that are instances of `kind`, in order."""
    return [message for message in messages if isinstance(message, kind)]
