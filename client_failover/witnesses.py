"""A second opinion on a node that is slow to reply: another node, the witness, says whether it is down.

A client alone cannot tell a frozen node from a busy one in less than `SILENCE_S`. The nodes can, because a separate
thread of each sends reports to the others five times per election timeout.

A node that calls itself stalled cannot tell whether the others are too, as they are during an election. Its client then
sends a witness a request that needs the leader, and moves there if that succeeds.
"""

import math
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple, TypeAlias

from client_failover.frames import encode
from protocol.resp.notices import ALIVE_INTERVAL_S, USUAL_ELECTION_TIMEOUT_MS
from util.latin1 import from_text

_Address: TypeAlias = tuple[str, int]

AFTER_REQUEST_S: Final = (0.5, 0.65, 0.8)
"""Seconds without a reply after which a witness is asked. It needs 0.4 to 0.6 s to notice that a node is down."""
AFTER_SILENCE_S: Final = (ALIVE_INTERVAL_S + 0.2, ALIVE_INTERVAL_S + 0.35)
"""Seconds without even a notice after which a witness is asked, also during a blocking or a long command."""

QUESTION_INTERVAL_S: Final = 0.1
"""Minimum seconds between the questions of all connections that share a `Witnesses`."""
ANSWER_VALID_S: Final = 0.4
"""Seconds for which the answer that a node is down applies to the other waiting connections too."""
WAIT_MIN_S: Final = 0.05
"""Minimum seconds for which a request waits despite that answer, which may be to a question from before the request.

If the request crashes the node, the reset arrives in this time, and so the crash counts against the request.
"""

PROBE: Final = encode(["SESSION", "NODES"])
"""The question whether the witness serves. A new connection gets the reply, or `NOAUTH`, only via the leader."""
SERVES_FROM_S: Final = 0.1
SERVES_UNTIL_S: Final = 1.5
"""The ages between which a successful probe is a reason to move. Before, the stalled node may get the same leader."""
_ROUND_S: Final = 10.0
"""Seconds after which probes begin with the most promising node again."""
RETURN_AFTER_S: Final = 2.0
"""Seconds for which a node is not probed after clients have left it as stalled. One that lags would pass the probe."""


class Question(NamedTuple):
    """A request about the node at `suspect`, to be sent to `witness` on a new connection. It needs no login."""

    suspect: _Address
    witness: _Address
    request: bytes


Ask: TypeAlias = Callable[[Question], None]
"""A driver's function that sends a question. The driver later calls `Witnesses.note_reply`, and the core's `tick`."""


class Schedule(NamedTuple):
    """The times of the questions about one node."""

    after_request_s: tuple[float, ...] = AFTER_REQUEST_S
    interval_s: float = QUESTION_INTERVAL_S


def schedule_for(election_timeout_ms: int) -> Schedule:
    """Return the schedule for a node with a short election timeout. It keeps the usual times, for slower witnesses."""
    scale = election_timeout_ms / USUAL_ELECTION_TIMEOUT_MS
    early_s = (scale * each for each in AFTER_REQUEST_S)
    return Schedule(tuple(sorted((*early_s, *AFTER_REQUEST_S))), scale * QUESTION_INTERVAL_S)


def next_question_at(schedule: Schedule, began_at: float, heard_at: float, after: float) -> float:
    """Return the first time later than `after` at which a wait that began at `began_at` calls for a question."""
    return min(_first_after(after, began_at, schedule.after_request_s), _first_after(after, heard_at, AFTER_SILENCE_S))


def _first_after(after: float, start: float, ascending_s: Iterable[float]) -> float:
    for delay_s in ascending_s:
        if start + delay_s > after:
            return start + delay_s
    return math.inf


class Witnesses:
    """The questions and answers that all connections of one client or proxy share. Threads may share it."""

    def __init__(self) -> None:
        self._advertised: Final[dict[_Address, _Address]] = {}
        self._asked_at = -math.inf
        self._down_at: Final[dict[_Address, float]] = {}
        self._unanswered_at: Final[dict[_Address, float]] = {}
        self._probed_at: Final[dict[_Address, float]] = {}
        self._left_at: Final[dict[_Address, float]] = {}
        self._alternatives: Final[dict[_Address, tuple[_Address, float]]] = {}
        """By stalled node, a witness that serves, and the time of its reply."""

    def note_advertised(self, address: _Address, advertised: _Address) -> None:
        """Note the address under which the other nodes know the node at `address`."""
        self._advertised[address] = advertised

    def question(
        self, suspect: _Address, candidates: Iterable[_Address], now: float, interval_s: float = QUESTION_INTERVAL_S
    ) -> Question | None:
        """Return a question to the first candidate that is another node; None if there is none, or it is too soon."""
        advertised = self._advertised.get(suspect)
        if advertised is None or now < self._asked_at + interval_s:
            return None
        others = [each for each in candidates if self._advertised.get(each, each) != advertised]
        if not others:
            return None
        self._asked_at = now
        witness = min(others, key=lambda each: self._unanswered_at.get(each, -math.inf))
        return Question(suspect, witness, encode(["SESSION", "DOWN", from_text(advertised[0]), str(advertised[1])]))

    def probe(self, stalled: _Address, candidates: Iterable[_Address], now: float) -> Question | None:
        """Return a probe for the other nodes in turn; None if there is none, or it is too soon."""
        if now < max(self._probed_at.copy().values(), default=-math.inf) + QUESTION_INTERVAL_S:
            return None
        advertised = self._advertised.get(stalled, stalled)
        others = [
            each
            for each in candidates
            if self._advertised.get(each, each) != advertised
            and now >= self._left_at.get(each, -math.inf) + RETURN_AFTER_S
        ]
        if not others:
            return None
        witness = min(others, key=lambda each: max(self._probed_at.get(each, -math.inf), now - _ROUND_S))
        self._probed_at[witness] = now
        return Question(stalled, witness, PROBE)

    def take_alternative(self, stalled: _Address, now: float) -> _Address | None:
        """Return the node to move to from one that is still stalled; None if no other is known to serve."""
        witness, at = self._alternatives.get(stalled, (None, -math.inf))
        if not SERVES_FROM_S <= now - at <= SERVES_UNTIL_S:
            return None
        self._left_at[stalled] = now
        return witness

    def note_reply(self, question: Question, reply: bytes, now: float) -> None:
        """Take the witness's reply, which is empty if there was none in time. A proxy replies an error."""
        if question.request == PROBE:
            if reply.startswith((b"$", b"-NOAUTH")) and now > self._served_at(question.suspect) + SERVES_UNTIL_S:
                self._alternatives[question.suspect] = question.witness, now
        elif reply == b":1\r\n":
            self._down_at[question.suspect] = now
        elif reply != b":0\r\n":
            self._unanswered_at[question.witness] = now

    def _served_at(self, stalled: _Address) -> float:
        return self._alternatives.get(stalled, (None, -math.inf))[1]

    def is_down(self, suspect: _Address, since: float, now: float) -> bool:
        """Return True if a witness has recently said, and not before `since`, that the node is down."""
        return self._down_at.get(suspect, -math.inf) >= max(since, now - ANSWER_VALID_S)
