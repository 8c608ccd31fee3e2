"""Replication progress of one follower: match and next index, in-flight requests, and the retransmission timeout."""

from collections import deque
from typing import Final

from msgspec import Struct

from actors.replication.payload_timeout import excess_characters, extra_timeout_s, weight_of
from actors.replication.round_trip import RoundTrip
from actors.settings import Settings
from messages.entry import Entry
from messages.ids import NEVER, Instant, LogIndex, Term
from messages.message import with_dataclass_fields


@with_dataclass_fields
class Position(Struct, frozen=True, order=True):
    """The index and term of a log entry. Two logs that share a position are identical up to it (Raft §5.3)."""

    index: LogIndex
    term: Term


ORIGIN: Final = Position(LogIndex(0), Term(0))
"""The position before the first entry, at which all logs match."""

_URGENT_MIN_S: Final = 0.005

_IN_FLIGHT_CHARACTERS_MAX: Final = 8_000_000
"""Size of the large entries in flight at which the window closes, because one loss wastes all that follows it."""


@with_dataclass_fields
class _Sent(Struct, frozen=True, kw_only=True):
    """An in-flight AppendEntries: its previous position, its last index and its send time.

    `more` is its size in excess of one datagram, in characters, which extends its timeout.
    """

    prev: Position
    last: LogIndex
    at: Instant
    more: int


class Progress:
    """Tracks one follower's `next_index` and `match` (Figure 2), the requests in flight and their timeout.

    As in the paper, `next_index` starts after the leader's last entry, advances as entries are replicated, and moves
    back after a rejection (Raft §5.3). Unlike there, it advances when the entries are sent, not when they are
    acknowledged. `match` only says where to resend from: commits count the matchIndex in `paper.leading.Followers`.

    There are two modes, as in etcd's `Progress`. *Probing* allows one AppendEntries in flight, while the match point is
    unknown or a reply is overdue. *Streaming* pipelines requests up to the window size. After a timeout everything is
    resent from the match index, so a lost window recovers.

    Over TCP (`stream_timeout_ms`), a late reply is no sign of a loss, and copies would only make a slow link slower.
    There the short timeout applies only to requests that the transport may have lost.
    """

    def __init__(self, settings: Settings) -> None:
        self._settings: Final = settings
        self._round_trip: Final = RoundTrip(timeout_min_s=settings.retransmit_min_ms / 1000)
        self._on_stream_s: Final = 0.0 if settings.thrifty else settings.stream_timeout_ms / 1000 * settings.wait_scale
        self.begin(ORIGIN, Instant(0.0))

    def begin(self, last: Position, at: Instant) -> None:
        """Reset for a new term: assume that the follower's log ends at the leader's `last` entry (Raft §5.3)."""
        self.match = ORIGIN
        self._continue_after(last)
        self.last_log_index = last.index
        self.last_sent_at = at
        self._heard_at = at
        self._losses = 0
        self._lost_until = self._progressed_at = NEVER
        """The times of the latest possible loss on the link, and of the latest sign that it delivers."""
        self.is_urgent = False
        """True on a lossy network: the retransmission timeout is then cut to the expected round-trip time."""
        self._probe(at)

    def _continue_after(self, prev: Position) -> None:
        self.next_index = LogIndex(prev.index + 1)
        """The index of the next entry to send."""
        self._prev_log_term = prev.term

    @property
    def prev(self) -> Position:
        """The entry before `next_index`, which is prevLogIndex and prevLogTerm of the next AppendEntries."""
        return Position(LogIndex(self.next_index - 1), self._prev_log_term)

    @property
    def unacknowledged_index(self) -> LogIndex:
        """nextIndex as Figure 2 defines it, which advances only with the follower's reply."""
        return LogIndex(max(self._in_flight[0].prev if self._in_flight else self.prev, self.match).index + 1)

    def _probe(self, now: Instant) -> None:
        self.is_probing = True
        self._probing_since = now
        self._in_flight: deque[_Sent] = deque()
        self._set_more(0)
        self._waits_since: Instant | None = None

    @property
    def is_behind(self) -> bool:
        """True if the leader has entries that were not yet sent to this follower."""
        return self.last_log_index >= self.next_index

    @property
    def is_window_open(self) -> bool:
        """True if another AppendEntries may be sent without exceeding the in-flight limits."""
        window = 1 if self.is_probing else self._settings.window
        return len(self._in_flight) < window and self._more < _IN_FLIGHT_CHARACTERS_MAX

    @property
    def has_in_flight(self) -> bool:
        """True if any request is in flight and awaits a reply."""
        return bool(self._in_flight)

    def reaches_end(self, entries: tuple[Entry, ...]) -> bool:
        """Return True if `entries`, which begin at `next_index`, reach the end of the leader's log."""
        return self.next_index + len(entries) > self.last_log_index

    def sent(self, entries: tuple[Entry, ...], at: Instant, *, is_answered: bool = True) -> None:
        """Record that `entries` were sent, and advance `next_index` before the reply (pipelining, thesis §10.2.1)."""
        prev = self.prev
        if entries:
            self._continue_after(Position(LogIndex(prev.index + len(entries)), entries[-1].term))
        if is_answered:
            more = excess_characters(weight_of(entries)) if entries else 0
            self._expect_answer(_Sent(prev=prev, last=LogIndex(self.next_index - 1), at=at, more=more))

    def sent_chunk(self, last_included: LogIndex, at: Instant, characters: int = 0) -> None:
        """Record that snapshot chunks of size `characters` are in flight. They count as the only request (Raft §7)."""
        self.last_sent_at = at
        self._probe(at)
        self._expect_answer(_Sent(prev=self.match, last=last_included, at=at, more=excess_characters(characters)))

    def _expect_answer(self, sent: _Sent) -> None:
        self._in_flight.append(sent)
        if sent.more:
            self._set_more(self._more + sent.more)

    def _set_more(self, more: int) -> None:
        self._more, self._more_s = more, extra_timeout_s(more)
        """The size and the extra timeout of all large payloads in flight, which the follower writes in sequence."""

    def chunk_answered(self, now: Instant) -> None:
        """Clear the in-flight snapshot chunk, because its reply arrived or is no longer expected."""
        self._probe(now)

    def answered(self, now: Instant, sent_at: Instant) -> None:
        """Record a reply and sample the round-trip time.

        The sample is capped at `probe_max_ms`, because a longer delay is not caused by the network.
        """
        self.heard(now)
        self._round_trip.sample(min(now - sent_at, self._settings.probe_max_ms / 1000))

    def heard(self, now: Instant) -> None:
        """Record that the follower is alive, and reset the retransmission backoff."""
        self._heard_at = now
        self._losses = 0

    def note_link(self, now: Instant, *, may_have_lost: bool) -> None:
        """Record a notice from the transport: a possible loss, or the progress of a large request."""
        if may_have_lost:
            self._lost_until = now
        else:
            self._progressed_at = now

    @property
    def _stream_timeout_s(self) -> float:
        """The timeout of the oldest request in flight if it is on a stream that has lost nothing, or else 0.

        The follower changes its own route a little earlier or later, and may lose replies. So after a change, small
        requests, whose copies are cheap, keep the short timeout for a while. Thrifty replication always keeps it,
        because there a timeout is what makes the leader turn to another follower.
        """
        timeout_s = self._on_stream_s
        if not (timeout_s and self._in_flight):
            return 0.0
        oldest = self._in_flight[0]
        return timeout_s if oldest.at > self._lost_until + (0 if oldest.more else timeout_s) else 0.0

    def accepted(self, match: Position) -> None:
        """Record that the logs match up to `match`. Once nothing is in flight, switch to streaming (Raft §5.3)."""
        if match > self.match:
            self.match, self._waits_since, self._progressed_at = match, None, self._heard_at
        while self._in_flight and self._in_flight[0].last <= self.match.index:
            if more := self._in_flight.popleft().more:
                self._set_more(self._more - more)
        if self.next_index <= self.match.index:
            self._continue_after(self.match)
        if not self._in_flight:
            self.is_probing = False

    def is_stale(self, prev_index: LogIndex, sent_at: Instant) -> bool:
        """Return True if a rejection at `prev_index` is outdated: at or below the match index, or of an older probe."""
        return prev_index <= self.match.index or sent_at < self._probing_since

    def go_back(self, to: Position, now: Instant) -> None:
        """Move `next_index` back to the entry after `to`, but not to the match index or below, and switch to probing.

        If this repeats the probe in flight, its rejection still counts: a round trip may take longer than the timeout.
        """
        self._continue_after(max(to, self.match))
        is_repeated = self.is_probing and self.has_in_flight and self._in_flight[0].prev == self.prev
        self._probe(self._probing_since if is_repeated else now)

    def is_probably_lost(self, now: Instant) -> bool:
        """Return True if the only in-flight AppendEntries is later than the expected round trip, but not yet timed out.

        There must also be time left for a resend to be acknowledged before the timeout.
        """
        if len(self._in_flight) != 1 or self._losses or self._in_flight[0].last <= self.match.index:
            return False
        if self._stream_timeout_s:
            return False
        expected_s = self._round_trip.expected_s
        return self._in_flight[0].at + self._more_s + expected_s < now < self._overdue_at(now) - expected_s

    def rewind_to_piggyback(self, now: Instant) -> None:
        """Move `next_index` back, so that unacknowledged entries are resent together with the next new ones.

        The retransmission timeout still runs from the first send. Rejections of earlier requests are ignored from now
        on, unless the match index is unknown, in which case the same probe is repeated.
        """
        self._waits_since = self._waiting_since()
        self._continue_after(self.resumption())
        self._in_flight.clear()
        self._set_more(0)
        if self.match.index > 0:
            self._probing_since = now

    def note_timeout(self) -> None:
        """Record a retransmission timeout, which doubles the next one."""
        self._losses += 1

    def resumption(self) -> Position:
        """Return the position to resend from: the match position or, while that is unknown, that of the last probe."""
        return self.match if self.match.index > 0 or not self._in_flight else self._in_flight[0].prev

    def due(self, now: Instant) -> Instant:
        """Return the time of the next retransmission timeout or heartbeat."""
        if self._in_flight and not self._more and not self._stream_timeout_s:
            return self._overdue_at(now)
        again_at = Instant(self.last_sent_at + self._interval_s(now))
        return min(again_at, self._overdue_at(now)) if self._in_flight else again_at

    def is_overdue(self, now: Instant) -> bool:
        """Return True if the oldest in-flight request has timed out."""
        return bool(self._in_flight) and now >= self._overdue_at(now)

    def _overdue_at(self, now: Instant) -> Instant:
        if timeout_s := self._stream_timeout_s:
            return Instant(max(self._waiting_since(), self._progressed_at) + timeout_s + self._more_s)
        return Instant(self._waiting_since() + self._timeout_s(now) + self._more_s)

    def _waiting_since(self) -> Instant:
        """Return the time at which the oldest in-flight entry was first sent."""
        return self._in_flight[0].at if self._waits_since is None else self._waits_since

    def _timeout_s(self, now: Instant) -> float:
        """Return the retransmission timeout. Each loss doubles it, up to the heartbeat or probe interval."""
        timeout_s = self._round_trip.timeout_s
        if self.is_urgent:
            timeout_s = min(timeout_s, max(self._round_trip.expected_s, _URGENT_MIN_S))
        return min(timeout_s * 2.0 ** min(self._losses, 20), self._interval_s(now))

    def _interval_s(self, now: Instant) -> float:
        """Return the heartbeat interval, or that of probes after a missed reply and an election timeout of silence."""
        settings = self._settings
        is_given_up = self._losses > 0 and now >= self._heard_at + settings.election_timeout_min_ms / 1000
        return (settings.probe_max_ms if is_given_up else settings.heartbeat_ms) / 1000
