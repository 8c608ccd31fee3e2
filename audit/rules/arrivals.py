"""Datagram integrity check: each sealed (checksummed) datagram that was received must match the sender's record of it.

Replay shows that a replica produced the right message, but not that it sent the right bytes; only the receiver's trail
has those. Datagrams received well after the end of the sender's trail also reveal that the trail was truncated.
"""

import math
import re
from array import array
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

import msgspec

from audit.reading.merge import in_order, with_clocks
from audit.reading.problems import Problem, Severity
from audit.reading.records import Did, Event, Located, Took
from audit.reading.times import Times, times_of
from audit.reading.trails import NodeTrail, Trails
from audit.rules.invariants import Rule, Violation, feed_all
from audit.rules.invariants.violations import Violations
from messages.codec import Rejection, decode, stamp_of

UNFLUSHED_MAX_S: Final = 1.0
"""Maximum seconds after the end of a killed replica's trail in which its unrecorded last sends may still arrive."""

UNREAD_MAX_S: Final = 0.5
"""Maximum seconds that a datagram may wait in a socket, unless the receiver was stalled (wrote no records)."""

SHOWN_MAX: Final = 60
"""Maximum number of characters shown of a field's value."""

_UNSENT_MIN: Final = 3
"""Minimum number of datagrams that a peer never sent, for its trail to count as that of another run."""

_BEGINNING: Final = re.compile(r'\{"clock":(\d{1,16}),"crc":"[0-9a-f]{8}",(?="src":"([^"\\]*)")')
_NEVER: Final = (-math.inf, -math.inf)
_CLOCK_MAX: Final = 2**63 - 1
_SEAL_FIELDS: Final = frozenset({"clock", "crc"})


class SentIndex:
    """One replica's sends by logical clock: each record's location and a hash of its content, about 30 bytes each."""

    def __init__(self) -> None:
        self._clocks: Final = array("q")
        self._hashes: Final = array("q")
        self._trails: Final = array("l")
        self._positions: Final = array("q")

    def add(self, clock: int, said: int, trail: int, position: int) -> None:
        """Insert a send in clock order. This usually appends, but a replica without storage restarts its clock."""
        is_latest = not self._clocks or clock >= self._clocks[-1]
        place = len(self._clocks) if is_latest else bisect_right(self._clocks, clock)
        self._clocks.insert(place, clock)
        self._hashes.insert(place, said)
        self._trails.insert(place, trail)
        self._positions.insert(place, position)

    def has(self, clock: int, said: int) -> bool:
        """Return True if a datagram with the content hash `said` was sent at `clock`."""
        return any(self._hashes[place] == said for place in self._at(clock))

    def places(self, clock: int) -> list[tuple[int, int]]:
        """Return the trail number and record position of each send at `clock`."""
        return [(self._trails[place], self._positions[place]) for place in self._at(clock)]

    def _at(self, clock: int) -> range:
        return range(bisect_left(self._clocks, clock), bisect_right(self._clocks, clock))


class _Datagrams(msgspec.Struct, gc=False):
    payloads: tuple[str | dict[str, str], ...]


class _Sealed(msgspec.Struct, gc=False):
    clock: int
    src: str


_datagrams: Final = msgspec.json.Decoder(_Datagrams).decode
_sealed: Final = msgspec.json.Decoder(_Sealed).decode
_object: Final = msgspec.json.Decoder(dict[str, object]).decode


@dataclass(frozen=True, slots=True, kw_only=True)
class _Mismatch:
    """A received datagram that matches no recorded send byte for byte. Times are in seconds since the run began.

    It was sent after `since_s`, unless the network delayed it, and read at `taken_s`.
    """

    src: str
    clock: int
    payload: bytes
    here: Located
    since_s: float
    taken_s: float


class _Incarnation:
    """The time span, final logical clock and completeness of one incarnation's trail, in its role as sender."""

    def __init__(self, trail: NodeTrail, times: Times) -> None:
        self.name: Final = trail.name
        self.number: Final = trail.incarnation
        self.begins_s: Final = times.since_start(trail.records[0].record)
        self.ends_s: Final = times.since_start(trail.records[-1].record)
        clock, lost = 0, False
        for clock, located in with_clocks(trail):  # noqa: B007 (the last clock is used below)
            record = located.record
            lost = lost or (isinstance(record, Event) and record.event == "trail.unwritable")
        self.clock: Final = clock
        """The logical clock at the end of the trail."""
        self.is_full: Final = trail.level == "full"
        self.is_whole: Final = self.is_full and trail.is_complete_from_start and not trail.has_gaps and not lost


class Arrivals:
    """Observer that compares received datagrams with recorded sends. Call `conclude` after the last record."""

    def __init__(self, trails: Sequence[NodeTrail], times: Times) -> None:
        self._times: Final = times
        self._incarnations: Final[defaultdict[str, list[_Incarnation]]] = defaultdict(list)
        for trail in trails:
            self._incarnations[trail.node].append(_Incarnation(trail, times))
        self._trails: Final = tuple(trails)
        self._numbers: Final = {file: number for number, trail in enumerate(trails) for file in trail.files}
        self._sent: Final[defaultdict[str, SentIndex]] = defaultdict(SentIndex)
        self._mismatches: Final[list[_Mismatch]] = []
        self._awake: Final[dict[str, tuple[float, float]]] = {}
        """For each trail file, two recent record times at least `UNREAD_MAX_S` apart, the later one first.

        They bound how long a datagram can have waited in the socket, even if the receiver was stalled.
        """
        self._violations: Final = Violations()
        self._heard_until_s: Final[dict[str, float]] = {}
        self._matched: Final = Counter[tuple[int, str]]()
        self._unsent: Final = Counter[tuple[int, str]]()
        """The datagrams that were received as sent, and those that were never sent, by receiving trail and sender."""

    def sign_of_another_run(self) -> str | None:
        """Name a replica that got most of a peer's datagrams from another process than the peer's trail shows."""
        for (trail, src), unsent in self._unsent.items():
            if unsent >= _UNSENT_MIN and unsent > self._matched[trail, src]:
                return f"most datagrams that {self._trails[trail].name} got from {src} are not in the trail of {src}"
        return None

    @property
    def violations(self) -> tuple[Violation, ...]:
        """The violations found, up to a limit."""
        return tuple(self._violations.kept)

    @property
    def examined(self) -> frozenset[Rule]:
        """The rules for which the records had evidence."""
        return frozenset(self._violations.examined)

    @property
    def unchecked(self) -> tuple[str, ...]:
        """One warning per truncated trail: other replicas received datagrams from the process after its trail ended."""
        return tuple(
            f"the end of the trail of {name} is missing: others received datagrams from it until {until_s:.3f} s"
            for name, until_s in sorted(self._heard_until_s.items())
        )

    def ended(self, located: Located, /) -> None:
        """Ignore the end of a trail: datagrams that the replica sent may still arrive."""

    def observe(self, located: Located, /) -> None:
        """Register a sent datagram, or compare received datagrams with the recorded sends."""
        record = located.record
        if isinstance(record, Did):
            if record.port == "datagrams" and 0 <= record.clock <= _CLOCK_MAX:
                said = hash(bytes(record.value)[1:])
                self._sent[record.node].add(record.clock, said, self._numbers[located.file], located.position)
        elif isinstance(record, Took) and record.type == "Datagrams":
            with suppress(msgspec.MsgspecError):  # not a valid message; replay reports it
                self._arrived(located, record)
        last, _ = self._awake.get(located.file, _NEVER)
        if record.at >= last + UNREAD_MAX_S:
            self._awake[located.file] = record.at, last

    # --- received datagrams ------------------------------------------------------------------------------------

    def _arrived(self, located: Located, took: Took) -> None:
        for payload in _datagrams(took.message).payloads:
            if not isinstance(payload, str):
                continue
            if (found := _BEGINNING.match(payload)) and self._is_as_sent(payload, found):
                self._matched[self._numbers[located.file], found[2]] += 1
                self._violations.examined.add(Rule.MESSAGE_INTEGRITY)
            else:
                self._note(located, payload.encode())

    def _is_as_sent(self, payload: str, found: re.Match[str]) -> bool:
        """Return True if a received payload, checksum aside, equals what its sender recorded at that logical clock."""
        sent = self._sent.get(found[2])
        return sent is not None and sent.has(int(found[1]), hash(payload[found.end() :].encode()))

    def _sendings(self, src: str, clock: int) -> list[Located]:
        """Return the records of the datagrams that `src` sent at logical clock `clock`."""
        sent = self._sent.get(src)
        return [] if sent is None else [self._trails[trail].records[place] for trail, place in sent.places(clock)]

    def _note(self, located: Located, payload: bytes) -> None:
        """Save a mismatch for `conclude`. Datagrams without a valid seal are skipped: corrupt, or from clients."""
        if not stamp_of(payload):
            return
        seal = _sealed(payload)
        if seal.src in self._incarnations:
            at = located.record.at
            last, before = self._awake.get(located.file, (at, at))
            since = last if at >= last + UNREAD_MAX_S else before
            taken_s = self._times.since_start(located.record)
            mismatch = _Mismatch(
                src=seal.src,
                clock=seal.clock,
                payload=payload,
                here=located,
                since_s=taken_s - (at - since),
                taken_s=taken_s,
            )
            self._mismatches.append(mismatch)

    # --- evaluation --------------------------------------------------------------------------------------------

    def conclude(self) -> None:
        """Evaluate the datagrams that matched no recorded send. Call this after the last record."""
        for mismatch in self._mismatches:
            said = _fields(mismatch.payload)
            sent = self._sendings(mismatch.src, mismatch.clock)
            if any(_is_alike(bytes(_value(each)), mismatch.payload) for each in sent):
                self._matched[self._numbers[mismatch.here.file], mismatch.src] += 1
                self._violations.examined.add(Rule.MESSAGE_INTEGRITY)
            else:
                self._check(mismatch, said, sent)

    def _check(self, mismatch: _Mismatch, said: dict[str, object], sent: Sequence[Located]) -> None:
        incarnations = self._incarnations[mismatch.src]
        alive = max(
            (each for each in incarnations if each.begins_s <= mismatch.taken_s),
            key=lambda each: each.begins_s,
            default=incarnations[0],
        )
        if mismatch.since_s > alive.ends_s + UNFLUSHED_MAX_S:
            if alive.is_full:
                heard_s = max(mismatch.taken_s, self._heard_until_s.get(alive.name, 0.0))
                self._heard_until_s[alive.name] = heard_s
        elif self._shows(incarnations, mismatch, sent):
            self._report(mismatch, said, sent)

    def _shows(self, incarnations: Sequence[_Incarnation], mismatch: _Mismatch, sent: Sequence[Located]) -> bool:
        """Return True if the sender's trails are complete enough that they must contain this send, if it happened."""
        if len(incarnations) == len(sent) == 1:
            return True
        all_there = max(each.number for each in incarnations) == len(incarnations)
        return all_there and all(each.is_whole and mismatch.clock <= each.clock for each in incarnations)

    def _report(self, mismatch: _Mismatch, said: dict[str, object], sent: Sequence[Located]) -> None:
        to, what = mismatch.here.record.node, f"{said.get('type')} with clock {mismatch.clock}"
        if not sent:
            self._unsent[self._numbers[mismatch.here.file], mismatch.src] += 1
            sentence = f"{to} received the {what} in the name of {mismatch.src}, which never sent it"
        else:
            changes = _changes(_fields(bytes(_value(sent[0]))), said)
            sentence = f"{to} received the {what} from {mismatch.src} with altered content: {changes}; "
            sentence += f"its checksum is valid, so {mismatch.src} sent it that way"
        self._violations.report(Rule.MESSAGE_INTEGRITY, sentence, *sent[:1], mismatch.here)


def as_mixed_runs(trails: Trails) -> Trails | None:
    """Return the trails with a problem added if their datagrams show that they are of several runs; else None.

    Nothing else tells simultaneous clusters with the same IDs apart. This reads all records again, so it is meant for
    trails in which Raft seems to have failed.
    """
    if trails.network is not None:  # this project's simulator has recorded one run
        return None
    arrivals = Arrivals(trails.nodes, times_of(trails))
    feed_all(trails.nodes, in_order(trails), arrivals)
    arrivals.conclude()
    if (sign := arrivals.sign_of_another_run()) is None:
        return None
    sentence = f"several runs have used this directory: {sign}. Give each run its own RAFT_TRAIL."
    problem = Problem(severity=Severity.NOTE, place=str(trails.directory), sentence=sentence, mixes_runs=True)
    return replace(trails, problems=(*trails.problems, problem))


def _value(located: Located) -> msgspec.Raw:
    assert isinstance(located.record, Did), "the index of sent messages points to another kind of record"
    return located.record.value


def _is_alike(sent: bytes, received: bytes) -> bool:
    """Return True if two datagrams have equal fields or decode to the same message, which ignores unknown fields."""
    if _fields(sent) == _fields(received):
        return True
    understood = decode(received)
    return not isinstance(understood, Rejection) and understood == decode(sent)


def _fields(datagram: bytes) -> dict[str, object]:
    """Return a datagram's fields without its clock and checksum, or an empty dict if it is not a JSON object."""
    try:
        return {name: value for name, value in _object(datagram).items() if name not in _SEAL_FIELDS}
    except msgspec.MsgspecError:
        return {}


def _changes(sent: dict[str, object], received: dict[str, object]) -> str:
    """Describe the fields that differ, with both values as shortened JSON."""
    names = [name for name in {**sent, **received} if sent.get(name, _NEVER) != received.get(name, _NEVER)]
    return ", ".join(f"{name} {_shown(sent, name)} became {_shown(received, name)}" for name in names)


def _shown(message: dict[str, object], name: str) -> str:
    if name not in message:
        return "(none)"
    text = msgspec.json.encode(message[name]).decode()
    return text if len(text) <= SHOWN_MAX else f"{text[:SHOWN_MAX]}..."
