"""The messages of a test that its hint may need. They are kept in memory, because a trail can be very large."""

from collections import deque
from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from simulator.explain.stall import MESSAGES_MAX
from simulator.explain.trace import Trace
from simulator.grading.messages import Message
from simulator.scenarios.ids import NodeId
from trail.network.events import DatagramSent
from trail.network.fields import is_ballot

_ELECTION_MESSAGES_MAX: Final = 20_000

_is_ballot: Final = lru_cache(maxsize=256)(is_ballot)


class TermStart(NamedTuple):
    """The first message of a new highest term."""

    at: float
    sender: NodeId
    term: int


class Transcript:
    """The latest messages between replicas, and the earlier ones that belong to elections."""

    def __init__(self) -> None:
        self.recent: Final[deque[Message]] = deque(maxlen=MESSAGES_MAX)
        self.term_starts: Final[list[TermStart]] = []
        self._of_elections: Final[list[Message]] = []
        self._states: Final[dict[tuple[NodeId, str], tuple[str, int | None]]] = {}

    @property
    def has_all_elections(self) -> bool:
        """False if there were too many votes to keep."""
        return len(self._of_elections) < _ELECTION_MESSAGES_MAX

    def covers(self, since: float) -> bool:
        """Return True if `recent` has all messages since a time."""
        return len(self.recent) < MESSAGES_MAX or self.recent[0].at < since

    def note(self, message: Message, term: int | None) -> None:
        """Record a message whose sender has reached `term`."""
        self.recent.append(message)
        if term is not None and (not self.term_starts or term > self.term_starts[-1].term):
            self.term_starts.append(TermStart(message.at, message.src, term))
        key, state = (message.src, message.kind), (message.leader, term)
        if (self._states.get(key) != state or _is_ballot(message.kind)) and self.has_all_elections:
            self._of_elections.append(message)
        self._states[key] = state

    def latest(self, names: Sequence[NodeId], now: float) -> Trace:
        """Return the latest messages."""
        return _trace(self.recent, names, now)

    def elections(self, names: Sequence[NodeId], now: float) -> Trace:
        """Return the vote requests, their replies, and the messages that show a new term or leader."""
        return _trace(self._of_elections, names, now)


def _trace(messages: Sequence[Message], names: Sequence[NodeId], now: float) -> Trace:
    datagrams = {
        number: DatagramSent(
            at=each.at,
            number=number,
            src=each.src,
            dst=each.dst,
            type=each.kind,
            fate="delivered" if each.is_delivered else "cut off",
            message=msgspec.Raw(each.payload),
        )
        for number, each in enumerate(messages)
    }
    return Trace(directory=Path(), replicas=tuple(names), end=now, events=[*datagrams.values()], datagrams=datagrams)
