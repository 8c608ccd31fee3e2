"""Diagnosis of incorrect responses: the first one, the message that triggered it, and totals by kind."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final, NamedTuple

from simulator.explain.duplicates import DUPLICATE, answered_again
from simulator.explain.formatting import Diagnosis, Step, counted, listed, truncated
from simulator.explain.leadership import LeaderHistory
from simulator.explain.trace import WRONG_VALUE, Answer, Attempt, Received, Trace
from simulator.explain.wrong_values import wrong_value
from trail.network import events

_MESSAGE_SHOWN: Final = 200


class IncorrectResponse(NamedTuple):
    """A datagram or reply that violates the simulator protocol."""

    at: float
    replica: str
    why: str
    event: events.DatagramIncorrect | events.RequestAnswered


class _Kind(NamedTuple):
    """A category of incorrect response: a substring of its error text (first match wins), a name and the usual
    cause.
    """

    words: str
    name: str
    guess: str


_VALUES: Final = "wrong values"
_KINDS: Final = (
    _Kind(WRONG_VALUE, _VALUES, ""),
    _Kind(" again, after a ", "answers after another answer", ""),
    _Kind(
        "which client",
        "answers to unknown MIDs",
        "an answer repeats the request's `MID` as it is, and its `dst` is the request's `src`. Perhaps the two come "
        "from different requests, or from a variable that a later request has overwritten.",
    ),
    _Kind(
        "with ok and no value",
        "answers without a value",
        "the answer to a get needs a text in `value`: the empty one for a key that nobody has written, not null.",
    ),
    _Kind(
        "is not JSON",
        "datagrams that are no JSON",
        "a message must be written by a JSON encoder, in one datagram. Python's `str(message)` writes single quotes, "
        "and texts that are put together by hand break at the first quote, or end too early.",
    ),
    _Kind(
        "is not UTF-8", "datagrams that are no text", "a message is JSON in UTF-8, not pickled, packed or compressed."
    ),
    _Kind(
        "says that it comes from",
        "wrong senders",
        "`src` is always the replica's own ID. Perhaps the answer is a copy of the request, whose `src` and `dst` "
        "were not exchanged, or another replica's message is passed on as it is.",
    ),
    _Kind(
        "as leader, which is no replica",
        "wrong leaders",
        "`leader` is the ID of a replica, or 'FFFF' as long as none is known: not an empty text, null or a client.",
    ),
    _Kind(
        "which is neither a replica nor a client",
        "wrong receivers",
        "`dst` is a replica, a client or 'FFFF' for all other replicas, written as the simulator writes it.",
    ),
    _Kind("came before its hello", "messages before hello", "the first message of a replica is its hello."),
    _Kind(
        "is no answer",
        "answers that are none",
        "what is sent to a client has the type `ok`, `redirect` or `fail`, and `MID` and `leader`, all of them texts.",
    ),
    _Kind(
        "breaks the contract",
        "messages that lack something",
        "every message has `src`, `dst`, `leader` and `type`, and all four are texts; while no leader is known, "
        "`leader` is 'FFFF'.",
    ),
)
_OTHER: Final = _Kind("", "others", "")


def incorrect(trace: Trace, leaders: LeaderHistory) -> Diagnosis | None:
    """Explain the first incorrect response and count the others; None if there is none."""
    found = list(_found(trace))
    if not found:
        return None
    first = found[0]
    diagnosis = _diagnose(trace, leaders, first)
    if len(found) == 1:
        return diagnosis
    kinds = Counter(_kind(each.why).name for each in found)
    names = listed(f"{count:,} {name}" for name, count in kinds.most_common())
    return Diagnosis(
        [*diagnosis.steps, Step(None, f"{counted(len(found), 'incorrect response')} in all: {names}")], diagnosis.guess
    )


def begins_with_values(trace: Trace) -> bool:
    """Return True if the first incorrect response is a wrong value, which then also explains a non-linearizable
    history.
    """
    first = next(_found(trace), None)
    return first is not None and _kind(first.why).name == _VALUES


def _found(trace: Trace) -> Iterator[IncorrectResponse]:
    for event in trace.events:
        match event:
            case events.DatagramIncorrect():
                yield IncorrectResponse(event.at, event.src, event.why, event)
            case events.RequestAnswered() if event.verdict and event.verdict != DUPLICATE:
                yield IncorrectResponse(event.at, event.replica, event.verdict, event)
            case _:
                continue


def _kind(why: str) -> _Kind:
    return next((kind for kind in _KINDS if kind.words in why), _OTHER)


def _diagnose(trace: Trace, leaders: LeaderHistory, wrong: IncorrectResponse) -> Diagnosis:
    kind = _kind(wrong.why)
    found = _answer_of(trace, wrong)
    if found is not None and kind.name == _VALUES:
        return wrong_value(trace, leaders, *found)
    if found is not None and kind.name == "answers after another answer":
        return answered_again(trace, *found)
    received = _last_received(trace, wrong)
    steps = [Step(received.at, received.words)] if received else []
    shown = truncated(bytes(wrong.event.message).decode(errors="replace"), _MESSAGE_SHOWN)
    steps += [Step(wrong.at, f"{wrong.replica}{_owner(wrong)} {wrong.why}"), Step(None, f"it is: {shown}")]
    return Diagnosis(steps, kind.guess)


def _owner(wrong: IncorrectResponse) -> str:
    """Return the suffix to the replica's ID that an error text needs: its subject is either a datagram or the
    replica.
    """
    return "'s datagram" if isinstance(wrong.event, events.DatagramIncorrect) else ""


def _answer_of(trace: Trace, wrong: IncorrectResponse) -> tuple[Attempt, Answer] | None:
    for attempt in trace.attempts.values():
        for answer in attempt.answers:
            if answer.at == wrong.at and answer.verdict == wrong.why:
                return attempt, answer
    return None


def _last_received(trace: Trace, wrong: IncorrectResponse) -> Received | None:
    """Return the last message the replica received before the incorrect response, which usually triggered it."""
    last = None
    for received in trace.received():
        if received.at > wrong.at:
            break
        if received.replica == wrong.replica:
            last = received
    return last
