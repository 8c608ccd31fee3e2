"""How much of what a leader sends is answered, and so how many followers to ask for a majority to answer at once."""

from collections import deque
from dataclasses import dataclass
from functools import lru_cache
from math import comb
from typing import Final, NamedTuple

from msgspec import UNSET, UnsetType

from actors.round_trip import RoundTrip
from messages.ids import Instant, NodeId

_SUCCESS_TARGET: Final = 0.75
"""So often, at least, entries shall be committed at the first attempt."""

_COPIES_MAX: Final = 3

_DECAY: Final = 0.98
"""With each sending that is judged, those before it count for so much less: some fifty of them matter."""

_PRIOR_SAMPLES: Final = 2.0
"""A network is believed to lose nothing, as if so many sendings had shown that."""

_REPLY_RATE_MIN: Final = 0.98
"""Where fewer are answered, the network loses what it carries, and not once in a while."""

_IN_FLIGHT_MAX: Final = 64
_TIMEOUT_MIN_S: Final = 0.01


class FanOut(NamedTuple):
    """How many followers are sent new entries at once, and how many copies each."""

    followers: int
    copies: int


@dataclass(slots=True)
class _Transmission:
    at: Instant
    copies: int
    answers: int = 0


class LossEstimator:
    """Counts what was sent to each follower, and what came back.

    Something was lost only if its follower has answered what was sent later: who is gone says nothing of the network.
    """

    def __init__(self) -> None:
        self._in_flight: Final[dict[NodeId, deque[_Transmission]]] = {}
        self._round_trip: Final = RoundTrip(timeout_min_s=_TIMEOUT_MIN_S)
        self._sent = self._answered = _PRIOR_SAMPLES

    def sent(self, peer: NodeId, at: Instant, copies: int) -> None:
        """`peer` was sent so many copies, and answers each."""
        self._in_flight.setdefault(peer, deque(maxlen=_IN_FLIGHT_MAX)).append(_Transmission(at, copies))

    def answered(self, peer: NodeId, sent_at: Instant, now: Instant) -> None:
        """`peer` answers what was sent at `sent_at`."""
        self._round_trip.sample(now - sent_at)
        in_flight = self._in_flight.get(peer)
        if not in_flight:
            return
        found = next((sending for sending in in_flight if sending.at == sent_at), None)
        if found is not None:
            found.answers += 1
        while in_flight and self._is_settled(in_flight[0], sent_at, now):
            self._record_sample(in_flight.popleft())

    def _is_settled(self, sending: _Transmission, sent_at: Instant, now: Instant) -> bool:
        """Whether all copies were answered, or those that were not never will be."""
        is_late = sending.at < sent_at and now - sending.at > self._round_trip.timeout_s
        return is_late or sending.answers >= sending.copies

    def _record_sample(self, sending: _Transmission) -> None:
        self._sent = self._sent * _DECAY + sending.copies
        self._answered = self._answered * _DECAY + min(sending.answers, sending.copies)

    @property
    def is_lossy(self) -> bool:
        """Whether more than a stray message was lost of late."""
        return self._answered < _REPLY_RATE_MIN * self._sent

    @property
    def urgency(self) -> bool | UnsetType:
        """The same for replicators, who are only told if it is so."""
        return self.is_lossy or UNSET

    def effort(self, needed: int, followers: int) -> FanOut:
        """The least with which `needed` of so many `followers` answer at once, as a rule."""
        return (
            _cheapest_fan_out(round(self._answered / self._sent, 2), needed, followers)
            if self.is_lossy
            else FanOut(needed, 1)
        )


@lru_cache(maxsize=1024)
def _cheapest_fan_out(share: float, needed: int, followers: int) -> FanOut:
    """Of all that is enough, the cheapest; all that is allowed where nothing is."""
    efforts = (FanOut(asked, copies) for copies in range(1, _COPIES_MAX + 1) for asked in range(needed, followers + 1))
    enough = (effort for effort in efforts if _success_probability(share, needed, effort) >= _SUCCESS_TARGET)
    all_allowed = FanOut(max(needed, followers), _COPIES_MAX)
    return min(enough, key=lambda each: each.followers * each.copies, default=all_allowed)


def _success_probability(share: float, needed: int, effort: FanOut) -> float:
    """How likely it is that `needed` answer, where this share of all copies is answered."""
    heard, asked = 1 - (1 - share) ** effort.copies, effort.followers
    return sum(comb(asked, count) * heard**count * (1 - heard) ** (asked - count) for count in range(needed, asked + 1))
