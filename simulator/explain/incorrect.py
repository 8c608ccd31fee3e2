"""Diagnosis of incorrect responses: the first one, the message that triggered it, and totals by kind."""

from collections import Counter
from collections.abc import Iterator
from typing import Final, NamedTuple

from simulator.explain.duplicates import DUPLICATE, answered_again
from simulator.explain.formatting import Diagnosis, Step, listed, truncated
from simulator.explain.leadership import LeaderHistory
from simulator.explain.trace import WRONG_VALUE, Answer, Attempt, Received, Trace
from simulator.explain.wrong_values import wrong_value
from trail.network import events
from util.wording import counted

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
    _Kind(" again, after a ", "second replies to one request", ""),
    _Kind(
        "which client",
        "replies with an unknown MID",
        "a reply must copy the request's `MID` unchanged, and its `dst` is the request's `src`. Perhaps the "
        "two come from different requests, or from a variable that a later request has overwritten.",
    ),
    _Kind(
        "with ok and no value",
        "replies without a value",
        "the reply to a get needs a string in `value`. For a key that was never written, send an empty string, "
        "not null.",
    ),
    _Kind(
        "is not JSON",
        "datagrams that are not JSON",
        "a message must be written by a JSON encoder and sent as one datagram. Python's `str(message)` writes "
        "single quotes, and JSON built by hand breaks on values that contain quotes, or gets truncated.",
    ),
    _Kind(
        "is not UTF-8", "datagrams that are not UTF-8", "a message is JSON in UTF-8, not pickled, packed or compressed."
    ),
    _Kind(
        "says that it comes from",
        "wrong senders",
        "`src` is always the replica's own ID. Perhaps the reply is a copy of the request with `src` and `dst` "
        "not swapped, or another replica's message is forwarded unchanged.",
    ),
    _Kind(
        "as leader, which is no replica",
        "wrong leaders",
        "`leader` must be a replica's ID, or 'FFFF' while no leader is known. It cannot be empty, null or a "
        "client's ID.",
    ),
    _Kind(
        "which is neither a replica nor a client",
        "wrong receivers",
        "`dst` must be the ID of a replica or client, exactly as the simulator writes it, or 'FFFF' to broadcast.",
    ),
    _Kind("came before its hello", "messages before hello", "the first message of a replica is its hello."),
    _Kind(
        "is no answer",
        "malformed replies",
        "a message to a client must have the type `ok`, `redirect` or `fail`, and the string fields `MID` and "
        "`leader`.",
    ),
    _Kind(
        "breaks the contract",
        "messages with missing or invalid fields",
        "every message needs the string fields `src`, `dst`, `leader` and `type`. While no leader is known, "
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
    """Return True if the first incorrect response is a get reply with a wrong value.

    The diagnosis of that reply then also explains why the history is not linearizable.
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
    if found is not None and kind.name == "second replies to one request":
        return answered_again(trace, *found)
    received = _last_received(trace, wrong)
    steps = [Step(received.at, received.words)] if received else []
    shown = truncated(bytes(wrong.event.message).decode(errors="replace"), _MESSAGE_SHOWN)
    steps += [Step(wrong.at, f"{wrong.replica}{_owner(wrong)} {wrong.why}"), Step(None, f"message: {shown}")]
    return Diagnosis(steps, kind.guess)


def _owner(wrong: IncorrectResponse) -> str:
    """Return the words between the replica's ID and the error text: "'s datagram" for a bad datagram, else none."""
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
