"""Summary of a run from the simulator's network trail, which works for any replica implementation."""

from array import array
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Final

from audit.reading.network.carried import common_fields, text_in
from audit.reading.network.events import events_of
from audit.reading.network.trail import NetworkTrail
from audit.summary.requests import Latency, latency_of
from audit.summary.tracebacks import Traceback, tracebacks_in
from trail.network import events
from trail.network.events import Event, Judgement

WRONG_KEPT: Final = 100


@dataclass(frozen=True, slots=True, kw_only=True)
class WrongAnswer:
    """A reply that a simulated client rejected as incorrect, `at_s` seconds after the first request."""

    at_s: float
    node: str
    MID: str
    verdict: str


@dataclass(slots=True, kw_only=True)
class ObservedRequests:
    """Counts of the client requests to one replica and of its replies, as observed on the network."""

    requests: int = 0
    answers: Counter[str] = field(default_factory=Counter)
    wrong: int = 0
    open: int = 0
    """Number of requests that never got a reply."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OutputLineCounts:
    """Number of captured stdout and stderr lines of one replica."""

    out: int
    err: int


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkSummary:
    """A run as observed by the simulator's network: check results, message delivery counts, requests and output."""

    is_alone: bool
    """True if no replica wrote a trail of its own."""
    scenario: str
    program: str
    seed: int | None
    passed: bool | None
    """The simulator's verdict, or None if it was terminated before it checked the run."""
    broken: tuple[Judgement, ...]
    tracebacks: tuple[Traceback, ...]
    messages: dict[str, Counter[str]]
    requests: dict[str, ObservedRequests]
    wandered: dict[str, int]
    """Number of attempts of each client operation that was retried, keyed by the MID of its first attempt."""
    answered: Latency | None
    """Latency from the first attempt of an operation to its `ok` reply."""
    wrong: tuple[WrongAnswer, ...]
    printed: dict[str, OutputLineCounts]

    @property
    def is_wrong(self) -> bool:
        """True if a simulator check failed or a replica printed a traceback; network faults excuse neither."""
        return bool(self.broken or self.tracebacks)


def summarize_network(network: NetworkTrail) -> NetworkSummary:
    """Build the network summary in one pass over the network trail."""
    collector = _Collector(network.requests_began_at or 0.0)
    for _, seen in events_of(network.directory):
        collector.observe(seen)
    began, judged = network.began, network.judged
    streams = Counter((line.node, line.stream) for line in network.printed)
    for replica, _ in collector.open.values():
        collector.requests[replica].open += 1
    return NetworkSummary(
        is_alone=network.is_alone,
        scenario="" if began is None else began.scenario,
        program="" if began is None else began.program,
        seed=None if began is None else began.seed,
        passed=None if judged is None else judged.passed,
        broken=() if judged is None else tuple(check for check in judged.checks if not check.held),
        tracebacks=tuple(tracebacks_in(network.printed)),
        messages=dict(sorted(collector.messages.items(), key=lambda each: -each[1].total())),
        requests=dict(sorted(collector.requests.items())),
        wandered={first: 1 + len(later) for first, later in collector.retries.items()},
        answered=latency_of(list(collector.latencies_ms)),
        wrong=tuple(collector.wrong),
        printed={
            node: OutputLineCounts(out=streams[node, "out"], err=streams[node, "err"])
            for node in sorted({node for node, _ in streams})
        },
    )


class _Collector:
    """Counters over network events, with the pending requests and the number of attempts of each operation."""

    def __init__(self, zero: float) -> None:
        self.messages: Final[defaultdict[str, Counter[str]]] = defaultdict(Counter)
        self.requests: Final[defaultdict[str, ObservedRequests]] = defaultdict(ObservedRequests)
        self.retries: Final[defaultdict[str, set[str]]] = defaultdict(set)
        """The MIDs of later attempts, by that of the first. A request that is sent again is no new attempt."""
        self.latencies_ms: Final = array("d")
        self.wrong: Final[list[WrongAnswer]] = []
        self.open: Final[dict[str, tuple[str, str]]] = {}
        """Pending requests by MID: the target replica and the MID of the operation's first attempt."""
        self._began: Final[dict[str, float]] = {}
        self._in_flight: Final[dict[int, str]] = {}
        self._zero: Final = zero

    def observe(self, seen: Event) -> None:
        """Count the next event of the network trail."""
        match seen:
            case events.DatagramSent():
                self._sent(seen)
            case events.DatagramArrived():
                self._arrived(seen)
            case events.RequestSent():
                self._asked(seen)
            case events.RequestAnswered():
                self._answered(seen)
            case _:
                pass

    def _sent(self, seen: events.DatagramSent) -> None:
        fates = self.messages[seen.type]
        if seen.fate == "under way":
            self._in_flight[seen.number] = seen.type
        fates[seen.fate] += 1

    def _arrived(self, seen: events.DatagramArrived) -> None:
        """Count the fate of a delayed datagram. Duplicate arrivals are ignored."""
        kind = self._in_flight.pop(seen.number, None)
        if kind is not None:
            self.messages[kind] -= Counter(["under way"])
            self.messages[kind]["delivered" if seen.is_received else "to nobody"] += 1

    def _asked(self, seen: events.RequestSent) -> None:
        self.requests[seen.replica].requests += 1
        mid = text_in(common_fields(seen.message).MID)
        if mid != seen.first:
            self.retries[seen.first].add(mid)
        self.open[mid] = seen.replica, seen.first
        self._began.setdefault(seen.first, seen.at)

    def _answered(self, seen: events.RequestAnswered) -> None:
        said = common_fields(seen.message)
        mid, kind = text_in(said.MID), text_in(said.type)
        asked = self.requests[seen.replica]
        if seen.verdict:
            asked.wrong += 1
            if len(self.wrong) < WRONG_KEPT:
                at_s = seen.at - self._zero
                self.wrong.append(WrongAnswer(at_s=at_s, node=seen.replica, MID=mid, verdict=seen.verdict))
            return
        asked.answers[kind] += 1
        _, first = self.open.pop(mid, ("", ""))
        began = self._began.pop(first, None) if kind == "ok" else None
        if began is not None:
            self.latencies_ms.append((seen.at - began) * 1000)
