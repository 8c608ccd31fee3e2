"""Diagnosis of a request that was answered twice: both replies and the events between them."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from simulator.explain.formatting import Diagnosis, Step, in_order, listed, quoted, shortened
from simulator.explain.trace import Answer, Attempt, Received, Trace
from util.wording import counted

DUPLICATE: Final = "duplicate"
_BETWEEN_SHOWN: Final = 4
_NOTES_SHOWN: Final = 3


def duplicates(trace: Trace) -> Diagnosis | None:
    """Explain the first duplicate reply and count the duplicates per replica; None if there is none."""
    found = [
        (attempt, answer)
        for attempt in trace.attempts.values()
        for answer in attempt.answers
        if answer.verdict == DUPLICATE
    ]
    if not found:
        return None
    first = min(found, key=lambda each: each[1].at)
    diagnosis = answered_again(trace, *first)
    if len(found) == 1:
        return diagnosis
    by_replica = Counter(answer.replica for _, answer in found)
    whose = listed(f"{count:,} by {name}" for name, count in sorted(by_replica.items()))
    return Diagnosis(
        [*diagnosis.steps, Step(None, f"{counted(len(found), 'duplicate answer')} in all: {whose}")], diagnosis.guess
    )


def answered_again(trace: Trace, attempt: Attempt, again: Answer) -> Diagnosis:
    """Explain a second reply to one MID, showing the request, both replies and the messages received meanwhile."""
    before = [each for each in attempt.answers if each.at <= again.at and each is not again]
    if not before:
        return Diagnosis([Step(again.at, _said(attempt, again))])
    last = next((each for each in reversed(before) if each.verdict != DUPLICATE), before[0])
    asked = attempt.transmissions[0]
    received = [each for each in trace.received() if each.replica == again.replica and asked.at <= each.at <= again.at]
    received = [each for each in received if each.src in trace.replicas]
    what = f"write {quoted(attempt.value)} to" if attempt.type == "put" else "read"
    steps = [
        Step(
            asked.at,
            f"client {attempt.client} asks {asked.replica} to {what} key {quoted(attempt.key)} (MID {attempt.mid})",
        ),
        Step(last.at, _said(attempt, last)),
        *shortened([Step(each.at, each.words) for each in received], _BETWEEN_SHOWN, "more received messages"),
        *shortened([Step(each.at, each.text) for each in trace.notes(last.at, again.at)], _NOTES_SHOWN),
        Step(again.at, f"{_said(attempt, again)}, again"),
    ]
    return Diagnosis(in_order(steps), _guess(last, again, received))


def _said(attempt: Attempt, answer: Answer) -> str:
    whom = f" to {answer.leader}" if answer.type == "redirect" else ""
    return f"{answer.replica} answers MID {attempt.mid}: {answer.type}{whom}"


def _guess(last: Answer, again: Answer, received: Sequence[Received]) -> str:
    if again.replica != last.replica:
        return (
            f"{last.replica} and {again.replica} both answer: perhaps every replica replies to the client when it "
            "applies the entry. Only the leader that received the request should reply."
        )
    if last.type != "ok":
        if not any(last.at <= each.at for each in received):
            return (
                f"after its {last.type}, {again.replica} continues and replies again: perhaps a `return` or an `else` "
                "is missing after the first reply."
            )
        return (
            f"{again.replica} kept the request after its {last.type}, and replies to it later. Discard a rejected "
            "request: the client has already retried it elsewhere."
        )
    if received:
        return (
            f"perhaps {again.replica} replies on every acknowledgement once it has a majority (its last message was "
            f"{received[-1].type} from {received[-1].src}), or applies an entry twice. Remember what is answered."
        )
    return (
        f"{again.replica} replies twice without a peer's message: perhaps the request stays in a list that it "
        "processes again, or a `return` is missing."
    )
