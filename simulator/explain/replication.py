"""How a value went from replica to replica: found by the text itself, whatever the messages look like."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from simulator.explain.fields import fields_of, term_in
from simulator.explain.formatting import listed
from simulator.explain.leadership import LeaderHistory
from simulator.explain.trace import Received, Trace
from trail.network import events
from trail.network.events import Fate

LOST: Final[Mapping[Fate, str]] = {
    "dropped": "lost on the way",
    "cut off": "cut off",
    "to nobody": "gone",
    "before hello": "not there yet",
}
"""What is said of a receiver that a datagram does not reach."""


_VALUES_TRIED: Final = 20
VALUES_NOT_VISIBLE: Final = (
    "no message between replicas has a value in it as its client wrote it. Where yours are not encoded, writes never "
    "leave the replica that takes them: a leader sends each to the others, and answers when a majority has it."
)
"""What is guessed where values cannot be followed."""


def unreached(fates: Iterable[tuple[str, Fate]]) -> str:
    """Whom something did not reach, and why: `0001 and 0002 (cut off)`."""
    names: defaultdict[str, list[str]] = defaultdict(list)
    for name, fate in fates:
        if fate in LOST:
            names[LOST[fate]].append(name)
    return listed(f"{listed(some)} ({why})" for why, some in names.items())


@dataclass(slots=True, kw_only=True)
class Replication:
    """Who got a value of which `origin` was told by a client, and who may have said so; times are the trail's."""

    origin: str
    got: dict[str, float] = field(default_factory=dict)
    """When it first reached them."""
    confirmed: dict[str, float] = field(default_factory=dict)
    """When the first message of theirs after that reached the origin."""
    sent_to: Counter[str] = field(default_factory=Counter)
    """How often the origin sent it to them."""
    lost: dict[str, Fate] = field(default_factory=dict)
    """What became of it on the way to those whom it has not reached."""

    def holders(self, until: float) -> set[str]:
        """Who had it by then."""
        return {self.origin} | {name for name, at in self.got.items() if at <= until}

    def confirmers(self, until: float) -> set[str]:
        """Of whom the origin could know by then that they have it, itself included."""
        return {self.origin} | {name for name, at in self.confirmed.items() if at <= until}


def values_are_visible(trace: Trace) -> bool:
    """Whether values stand in messages as clients wrote them, so that they can be followed; also where none is sent."""
    puts = (each.value.encode() for each in trace.attempts.values() if each.type == "put")
    some = list(islice(puts, _VALUES_TRIED))
    sent = trace.datagrams.values()
    return not sent or any(value in message for each in sent for message in [bytes(each.message)] for value in some)


def trace_replication(trace: Trace, leaders: LeaderHistory, value: str, origin: str, since: float) -> Replication:
    """Follow a value from when its client had asked `origin` to store it."""
    replication = Replication(origin=origin)
    text = value.encode()
    for event in trace.events:
        if isinstance(event, events.DatagramSent) and event.at >= since and text in bytes(event.message):
            if event.src == origin:
                replication.sent_to[event.dst] += 1
            if event.fate in LOST:
                replication.lost.setdefault(event.dst, event.fate)
    for received in trace.received():
        if received.at >= since and received.src in trace.replicas:
            _record_delivery(replication, leaders, received, text)
    for name in replication.got:
        replication.lost.pop(name, None)
    return replication


def _record_delivery(replication: Replication, leaders: LeaderHistory, received: Received, text: bytes) -> None:
    """A replica got it, and did not refuse it as too old; or the origin heard of one that had."""
    if received.replica == replication.origin:
        if received.src in replication.got:
            replication.confirmed.setdefault(received.src, received.at)
    elif (
        received.replica not in replication.got
        and text in bytes(received.message)
        and not leaders.is_past(term_in(fields_of(received.message)), received.replica, received.at)
    ):
        replication.got[received.replica] = received.at
