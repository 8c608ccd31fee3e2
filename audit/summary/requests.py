"""Counts, outcomes and latencies of client requests, measured at the replicas that received them."""

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from statistics import quantiles
from typing import Final

import msgspec

from audit.reading.records import Event, Took
from messages.ids import request_id


class _Request(msgspec.Struct):
    MID: str | int
    type: str


class _Requests(msgspec.Struct):
    requests: tuple[_Request, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Latency:
    """Latency statistics in milliseconds, from reading a request to sending its reply."""

    count: int
    median_ms: float
    p99_ms: float
    worst_ms: float


@dataclass(slots=True, kw_only=True)
class RequestCounts:
    """Client request counts of one replica. `taken` (received) is 0 if the trail level does not record messages."""

    taken: int = 0
    held: int = 0
    answers: Counter[str] = field(default_factory=Counter)
    open: set[str] = field(default_factory=set)
    latencies_ms: list[float] = field(default_factory=list)


_decoder: Final = msgspec.json.Decoder(_Requests)


class Requests:
    """Collector that tracks each client request from its arrival to its reply."""

    def __init__(self) -> None:
        self.nodes: Final[dict[str, RequestCounts]] = {}
        self.fails: Final[Counter[str]] = Counter()
        """Number of `fail` replies, by reason."""
        self.latencies_ms: Final[dict[str, list[float]]] = {}
        """Latencies in milliseconds, keyed by request type for `ok` replies and by reply type otherwise."""
        self._came: Final[dict[tuple[str, str], tuple[str, float]]] = {}

    def take(self, name: str, took: Took) -> None:
        """Register the client requests in an `Inbound` batch delivered to Consensus of replica `name`."""
        if took.type != "Inbound" or b'"MID"' not in bytes(took.message):
            return
        with suppress(msgspec.MsgspecError):  # a damaged record is reported elsewhere
            self._take_all(name, _decoder.decode(took.message), took.at)

    def _take_all(self, name: str, inbound: _Requests, at: float) -> None:
        node = self._node(name)
        for request in inbound.requests:
            node.taken += 1
            node.open.add(request_id(request.MID))
            self._came[name, request_id(request.MID)] = request.type, at

    def observe(self, name: str, event: Event) -> None:
        """Count a `request.held` or `request.answered` event of replica `name`."""
        match event.event, event.fields:
            case "request.held", {"mid": str() | int()}:
                self._node(name).held += 1
            case "request.answered", {"mid": str() | int() as mid, "answer": str() as answer}:
                self._answered(name, request_id(mid), answer, event)
            case _:
                pass

    def _answered(self, name: str, mid: str, answer: str, event: Event) -> None:
        node = self._node(name)
        node.answers[answer] += 1
        node.open.discard(mid)
        if answer == "fail":
            self.fails[str(event.fields.get("reason", "no reason given"))] += 1
        came = self._came.pop((name, mid), None)
        if came is not None:
            kind, at = came
            self.latencies_ms.setdefault(kind if answer == "ok" else answer, []).append((event.at - at) * 1000)

    def _node(self, name: str) -> RequestCounts:
        return self.nodes.setdefault(name, RequestCounts())


def latency_of(latencies_ms: list[float]) -> Latency | None:
    """Return the count, median, p99 and maximum of the latencies, or None if there are none."""
    if not latencies_ms:
        return None
    cuts = quantiles(latencies_ms, n=100, method="inclusive") if len(latencies_ms) > 1 else [latencies_ms[0]] * 99
    return Latency(count=len(latencies_ms), median_ms=cuts[49], p99_ms=cuts[98], worst_ms=max(latencies_ms))
