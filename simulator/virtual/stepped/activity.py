"""The inside of a virtual node: the latest messages between its actors, its election timer, and its indexes."""

from collections import Counter, deque
from copy import copy
from functools import partial
from typing import Final, NamedTuple

from actors.consensus import Consensus
from actors.election_timer import ElectionTimer
from actors.replicator import Replicator
from actors.runtime.interface import Handler
from messages.election_timer import Reset, ResetShort
from messages.ids import Instant
from messages.socket_reader import Datagrams
from simulator.virtual.world.node import Node

NETWORK: Final = "network"
KEPT: Final = 40


class Delivery(NamedTuple):
    """A message that an actor has received, or a datagram that it has sent. A timer's message has no sender."""

    at: float
    sender: str
    receiver: str
    message: object


class Activity:
    """Follows one process, from before its actors are spawned. It only reads their state."""

    def __init__(self, node: Node) -> None:
        self._node: Final = node
        self.deliveries: Final = deque[Delivery](maxlen=KEPT)
        self.count = 0
        """The number of deliveries so far."""
        self.handling: object = None
        """The message that an actor is handling, or has handled last."""
        self.is_retrying = False
        """True while the election timer runs only until the node repeats its requests for votes."""
        self._next_timeout_s: float | None = None
        self._taken: Final = Counter[str]()
        self._senders: Final[dict[tuple[str, int], str]] = {}
        """The sender of each queued message, by its receiver and its number among that receiver's messages."""
        replicators = (f"replicator/{peer}" for peer in node.world.run.cluster.replicas)
        for actor in ("socket_reader", "consensus", "log_store", "election_timer", "state_machine", *replicators):
            node.interceptors.add(actor, partial(self._intercept, actor))

    def add(self, sender: str, receiver: str, message: object) -> None:
        """Note a delivery."""
        self.count += 1
        self.deliveries.append(Delivery(self._node.world.now, sender, receiver, message))

    def _intercept(self, actor: str, handle: Handler) -> Handler:
        ready = self._node.world.ready

        def take(message: object) -> None:
            if isinstance(message, Datagrams):
                self.add(NETWORK, actor, message)
            else:
                self._taken[actor] += 1
                self.add(self._senders.pop((actor, self._taken[actor]), ""), actor, message)
            if isinstance(message, Reset | ResetShort):
                self.is_retrying, self._next_timeout_s = isinstance(message, ResetShort), None
            before, self.handling = len(ready), message
            handle(message)
            told = ready[before:]  # a mailbox is listed once for each message
            for at, mailbox in enumerate(told):
                place = mailbox.told - told[at + 1 :].count(mailbox)
                self._senders[mailbox.name, self._taken[mailbox.name] + place] = actor

        return take

    def follower_indexes(self) -> dict[str, tuple[int, int]]:
        """Return a leader's nextIndex and matchIndex for each follower."""
        consensus = self._node.actors["consensus"]
        assert isinstance(consensus, Consensus)
        return {
            each._peer: (each._progress.unacknowledged_index, consensus._leading.followers.match_index(each._peer))
            for each in self._node.actors.values()
            if isinstance(each, Replicator)
        }

    def timeout_at(self) -> float | None:
        """Return the time at which the election timer takes effect, unless a message comes first.

        A heartbeat does not reset the timer: when that fires, Consensus restarts it from the latest heartbeat, with
        the next random timeout. A copy of the timer's generator tells which one that will be.
        """
        node = self._node
        timer, consensus = node.actors["election_timer"], node.actors["consensus"]
        assert isinstance(timer, ElectionTimer)
        assert isinstance(consensus, Consensus)
        due, state, settings = timer._deadline, consensus._state, node.world.settings
        if due is None:
            return None
        if state.heard_at > state.timer_since and not self.is_retrying:
            if self._next_timeout_s is None:
                bounds_ms = settings.election_timeout_min_ms, settings.election_timeout_max_ms
                self._next_timeout_s = copy(timer._random).uniform(*bounds_ms) / 1000
            due = max(due, Instant(state.heard_at + self._next_timeout_s))
        return max(node.time_of(due), node.timers_held_until)
