"""The latest messages of a session, with their times and fates."""

from collections import deque
from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Final

from simulator.network.observer import RunObserver
from simulator.recording.network_trail import NetworkTrail
from simulator.scenarios.ids import NodeId
from trail.network.events import Fate

CLIENT: Final = "client"
_KEPT: Final = 2000


@dataclass(slots=True)
class Flight:
    """One message. `arrives_at` is known only in virtual time, and only if the message has left for a live node."""

    number: int
    src: str
    dst: str
    payload: bytes
    sent_at: float
    fate: Fate = "delivered"
    arrives_at: float | None = None
    has_arrived: bool = False


class Traffic(RunObserver):
    """Numbers the messages of a run, and keeps the latest."""

    def watch(self, clock: Callable[[], float], dropped: Collection[int] = ()) -> None:
        """Start. A trail states a message's fate when it is sent, so a replay names those that it will drop."""
        self._now = clock
        self.count = 0
        self.flights = deque[Flight](maxlen=_KEPT)
        self.dropped = set(dropped)

    def _add(self, src: str, dst: str, payload: bytes, fate: Fate = "delivered") -> None:
        self.count += 1
        self.flights.append(Flight(self.count, src, dst, payload, self._now(), fate))

    def sent(self, src: NodeId, dst: NodeId, kind: str, payload: bytes, fate: Fate) -> int:
        """Note a message between nodes."""
        self._add(src, dst, payload, fate)
        return super().sent(src, dst, kind, payload, "dropped" if self.count in self.dropped else fate)

    def request_sent(self, replica: NodeId, payload: bytes, first: str) -> None:
        """Note a request."""
        self._add(CLIENT, replica, payload)
        super().request_sent(replica, payload, first)

    def reply_sent(self, replica: NodeId, payload: bytes) -> None:
        """Note a reply."""
        self._add(replica, CLIENT, payload)
        super().reply_sent(replica, payload)


class RecordedTraffic(Traffic, NetworkTrail):
    """The same, with a trail."""
