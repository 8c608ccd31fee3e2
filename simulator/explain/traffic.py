"""Diagnosis of too many or too few messages between replicas, by type, sender and trigger."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from simulator.explain.formatting import Diagnosis, Step, listed
from simulator.explain.replication import REJECTED, rejections_in
from simulator.explain.trace import Received, Trace
from trail.network import events
from util.wording import counted

_TYPES_SHOWN: Final = 4
_AT_ONCE_S: Final = 0.02
"""Maximum seconds between receiving a message and sending one for the first to count as the trigger of the second."""


class Kind(NamedTuple):
    """Key of a message stream: sender and message type."""

    src: str
    type: str


@dataclass(slots=True, kw_only=True)
class Stream:
    """Statistics of the messages of one sender and type, with the received messages that triggered them."""

    kind: Kind
    count: int
    first: float
    last: float
    causes: Counter[Kind]
    """Per kind of received message, how many of them triggered at least one message of this stream."""
    followers: Counter[Kind]
    """Per kind of received message, how many messages of this stream it triggered."""

    @property
    def cause(self) -> Kind | None:
        """The kind of message that triggered more than half of this stream; None if there is no such kind."""
        kind, count = max(self.followers.items(), key=lambda each: each[1], default=(None, 0))
        return kind if count * 2 > self.count else None


def streams_in(trace: Trace) -> Mapping[Kind, Stream]:
    """Group the messages between replicas by sender and type, and count which received messages triggered each group.

    In those counts, all clients are treated as one sender with an empty name.
    """
    streams: dict[Kind, Stream] = {}
    heard_last: dict[str, tuple[float, Kind]] = {}
    used: dict[Kind, tuple[float, Kind]] = {}
    received = trace.received()
    coming: Received | None = next(received, None)
    for event in trace.events:
        if not isinstance(event, events.DatagramSent):
            continue
        while coming is not None and coming.at < event.at:
            src = coming.src if coming.src in trace.replicas else ""
            heard_last[coming.replica] = (coming.at, Kind(src, coming.type))
            coming = next(received, None)
        kind = Kind(event.src, event.type)
        stream = streams.get(kind)
        if stream is None:
            stream = streams[kind] = Stream(
                kind=kind, count=0, first=event.at, last=event.at, causes=Counter(), followers=Counter()
            )
        stream.count += 1
        stream.last = event.at
        cause = heard_last.get(event.src)
        if cause is not None and event.at - cause[0] <= _AT_ONCE_S:
            merged = Kind("" if cause[1].src == "" else "others", cause[1].type)
            stream.followers[merged] += 1
            stream.causes[merged] += used.get(kind) != cause
            used[kind] = cause
    return streams


def too_much(trace: Trace) -> Diagnosis | None:
    """Explain excessive traffic by the largest message streams and the trigger of the largest."""
    streams = streams_in(trace)
    if not streams:
        return None
    total = sum(each.count for each in streams.values())
    largest = sorted(streams.values(), key=lambda each: -each.count)
    steps = [Step(each.first, _of(each, total)) for each in largest[:_TYPES_SHOWN]]
    steps.append(Step(trace.end, f"{counted(total, 'message')} by now; {_by_type(streams)}"))
    return Diagnosis(steps, _guess(trace, streams, largest[0]))


def _of(stream: Stream, total: int) -> str:
    what = (
        f"from here on {stream.kind.src} sends {stream.kind.type} {counted(stream.count, 'time')} "
        f"in {stream.last - stream.first:.1f} s ({stream.count / total:.0%} of all)"
    )
    cause = stream.cause
    if cause is None:
        return what
    times = stream.followers[cause] / max(stream.causes[cause], 1)
    return f"{what}: mostly {times:,.0f} right after it gets '{cause.type}' from {'others' if cause.src else 'clients'}"


def _by_type(streams: Mapping[Kind, Stream]) -> str:
    types: Counter[str] = Counter()
    for stream in streams.values():
        types[stream.kind.type] += stream.count
    return listed(f"{count:,} {name}" for name, count in types.most_common(_TYPES_SHOWN))


def _guess(trace: Trace, streams: Mapping[Kind, Stream], largest: Stream) -> str:
    cause, name = largest.cause, largest.kind.src
    replies = sum(each.dst == name for each in trace.datagrams.values())
    rejected = Counter(each.dst for each in rejections_in(trace))
    for leader, count in rejected.most_common(1):
        if count * 2 > sum(each.dst == leader for each in trace.datagrams.values()) and count * 10 > largest.count:
            return f"most messages to {leader} are rejections, {count:,} in all. {REJECTED}"
    if cause is None:
        if (replies + len(trace.attempts)) * 2 > largest.count:  # a slow network hides what triggers a message
            return ""
        return (
            f"{name} sends {largest.kind.type} far more often than it gets a message, perhaps in every iteration of "
            "its loop. A leader should send heartbeats on a timer, a few per election timeout."
        )
    back = next((each.cause for kind, each in streams.items() if kind.type == cause.type and kind.src != name), None)
    if cause.src and back is not None and back.type == largest.kind.type:
        return (
            f"perhaps each {cause.type} is answered with {largest.kind.type}, and that with {cause.type} again, or a "
            "timer is too short. Do not reply to a reply unless there is something new to send."
        )
    each_time = largest.followers[cause] / max(largest.causes[cause], 1)
    if each_time > 2 * len(trace.replicas):
        return (
            f"{name} sends {each_time:,.0f} {largest.kind.type} for one {cause.type}: perhaps the whole log with "
            "one entry per message, or from a busy loop. Send only the entries that a follower lacks, several per "
            "message."
        )
    return ""


def too_little(trace: Trace) -> Diagnosis | None:
    """Explain insufficient traffic by comparing acknowledged puts with the messages between replicas."""
    streams = streams_in(trace)
    total = sum(each.count for each in streams.values())
    puts = [each for each in trace.attempts.values() if each.type == "put"]
    done = [each.done for each in puts if each.done is not None]
    if not done:
        return None
    whose = Counter(each.replica for each in done)
    steps = [
        Step(done[0].at, f"{done[0].replica} answers the first put: ok"),
        Step(
            trace.end,
            f"puts answered ok: {listed(f'{count:,} by {name}' for name, count in whose.items())}",
        ),
        Step(None, f"{counted(total, 'message')} between replicas" + (f": {_by_type(streams)}" if total else "")),
    ]
    return Diagnosis(
        steps,
        "a write must be replicated before it is acknowledged, or it is lost with the replica that took it. "
        "Perhaps the leader replies first, or puts more writes into one message than this scenario allows.",
    )
