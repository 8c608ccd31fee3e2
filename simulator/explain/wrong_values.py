"""Diagnosis of a get that returned a wrong value, by tracing the acknowledged write that it missed."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain
from math import inf
from typing import Final

from simulator.explain.carriers import values_are_visible
from simulator.explain.elections import invalid_election
from simulator.explain.formatting import Diagnosis, Step, in_order, listed, quoted, shortened
from simulator.explain.leadership import NOBODY, LeaderHistory
from simulator.explain.replication import (
    VALUES_NOT_VISIBLE,
    Replication,
    trace_replication,
    unreached,
)
from simulator.explain.trace import Answer, Attempt, Trace

_VOTING: Final = (
    "A replica may only vote for a candidate whose log is at least as up to date as its own: a higher last term, or "
    "the same last term and at least the same length."
)
_NOTES_SHOWN: Final = 5
_TIME_TO_REPLICATE_S: Final = 1.0
"""Seconds after which a leader that has not replicated a write is assumed never to do so."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MissedWrite:
    """A stale read: the get and its reply, and the acknowledged write that it missed, with that write's replication."""

    read: Attempt
    answer: Answer
    write: Attempt
    done: Answer
    replication: Replication


def wrong_value(trace: Trace, leaders: LeaderHistory, read: Attempt, answer: Answer) -> Diagnosis:
    """Explain a reply to `read` that no linearization of the client history allows."""
    writes = [each for each in trace.attempts.values() if each.type != "get" and each.key == read.key]
    write = _missed(writes, read, answer)
    if write is None or write.done is None:
        return _of_no_write(trace, read, answer)
    notes = [Step(note.at, note.text) for note in trace.notes(write.done.at, answer.at)]
    seen = [*_of_write(write), *_of_read(read, answer)]
    if replication := trace_replication(trace, leaders, write, write.done.replica):
        miss = MissedWrite(read=read, answer=answer, write=write, done=write.done, replication=replication)
        seen.insert(1, Step(miss.done.at, _describe_holders(trace, miss)))
        guesses = chain(_of_writer(trace, miss), _of_reader(leaders, answer), _of_log(trace, leaders, miss))
    else:
        guesses = chain(_of_reader(leaders, answer), () if values_are_visible(trace) else (VALUES_NOT_VISIBLE,))
    if election := invalid_election(trace, leaders, answer.at):
        return Diagnosis(in_order([*shortened(notes, _NOTES_SHOWN - 2), *election.steps, *seen]), election.guess)
    of_value = (step for each in writes if each.value == answer.value for step in _of_write(each))
    return Diagnosis(in_order([*of_value, *shortened(notes, _NOTES_SHOWN), *seen]), next(guesses, ""))


def _missed(writes: list[Attempt], read: Attempt, answer: Answer) -> Attempt | None:
    """Return the last put that ended before the read, and began after every write of the value that was read."""
    sources = [each for each in writes if each.value == answer.value and each.transmissions[0].at <= answer.at]
    ends = [_done_at(each) for each in sources if each.done or not each.answers]
    since, until = max(ends, default=inf if answer.value else -inf), read.transmissions[0].at
    puts = (each for each in writes if each.type == "put" and each.value != answer.value)
    return max(
        (each for each in puts if since <= each.transmissions[0].at <= _done_at(each) <= until),
        key=_done_at,
        default=None,
    )


def _done_at(write: Attempt) -> float:
    return inf if write.done is None else write.done.at


def _of_write(write: Attempt) -> Iterator[Step]:
    done = write.done
    if done is not None and write.type == "put":
        yield Step(
            done.at,
            f"{done.replica} answers client {write.client}: ok, {quoted(write.value)} is written to key "
            f"{quoted(write.key)} (MID {write.mid})",
        )


def _of_read(read: Attempt, answer: Answer) -> list[Step]:
    asked = next((each for each in reversed(read.transmissions) if each.at <= answer.at), read.transmissions[0])
    return [
        Step(asked.at, f"client {read.client} asks {asked.replica} for key {quoted(read.key)} (MID {read.mid})"),
        Step(answer.at, f"{answer.replica} answers {quoted(answer.value)}{_believing(answer)}"),
    ]


def _believing(answer: Answer) -> str:
    if answer.leader == answer.replica:
        return ", as the leader"
    return ", and knows no leader" if answer.leader == NOBODY else f", and says that {answer.leader} leads"


def _describe_holders(trace: Trace, miss: MissedWrite) -> str:
    holders = sorted(miss.replication.holders(miss.done.at))
    ways = f"; it did not reach {unreached(sorted(miss.replication.lost.items()))}" if miss.replication.lost else ""
    confirmers = sorted(miss.replication.confirmers(miss.done.at) - {miss.done.replica})
    said = (
        f", with a positive reply from {listed(confirmers)}"
        if _acknowledged_early(trace, miss) and len(holders) > 1
        else ""
    )
    return (
        f"by then {listed(holders)} had received {quoted(miss.write.value)}, {len(holders)} of "
        f"{len(trace.replicas)}{said}{ways}"
    )


def _acknowledged_early(trace: Trace, miss: MissedWrite) -> bool:
    """Return True if a leader replied before a majority can have. A follower may know of a commit from its leader."""
    may_lead = miss.done.leader == miss.done.replica
    known = miss.replication.confirmers if may_lead else miss.replication.holders
    return len(known(miss.done.at)) < trace.majority and not _has_snapshots(trace, miss)


def _has_snapshots(trace: Trace, miss: MissedWrite) -> bool:
    """Return True if a snapshot may have carried the write, in which it need not be recognizable."""
    since, until = miss.write.transmissions[0].at, miss.answer.at
    return any(since <= each.at <= until and "snap" in each.type.lower() for each in trace.datagrams.values())


def _never_replicated(trace: Trace, miss: MissedWrite) -> bool:
    """Return True if a crash does not explain why the replica that acknowledged a write failed to replicate it.

    That is so if the replica lived long enough afterwards, or never sent any message to a peer.
    """
    writer = miss.done.replica
    end = trace.ends.get(writer)
    if end is None or end.at > miss.done.at + _TIME_TO_REPLICATE_S:
        return True
    return all(each.src != writer for each in trace.datagrams.values())


def _of_writer(trace: Trace, miss: MissedWrite) -> Iterator[str]:
    """Yield possible causes in the replica that acknowledged the write, most likely first."""
    reader, writer, value = miss.answer.replica, miss.done.replica, quoted(miss.write.value)
    if not (miss.replication.sent_to or miss.replication.got) and reader != writer and _never_replicated(trace, miss):
        yield (
            f"{writer} sent {value} to no other replica. A leader must send each write to the followers, and reply "
            "`ok` only when a majority, including itself, has acknowledged it."
        )
    if _acknowledged_early(trace, miss) and reader != writer:
        yield (
            f"{writer} answered `ok` before a majority had acknowledged the write, so the next leader may lack it. "
            "Reply only when more than half of all replicas, including the leader, have it."
        )


def _of_reader(leaders: LeaderHistory, answer: Answer) -> Iterator[str]:
    """Yield possible causes in the replica that answered the get: it is a follower or a stale leader."""
    reader = answer.replica
    if answer.leader != reader:
        yield (
            f"{reader} does not name itself as leader, and perhaps answers from its own copy, which may be stale. Only "
            "the leader may answer gets; followers must redirect."
        )
    leader_term = leaders.leader_term_at(answer.at)
    if leader_term is not None and leader_term.leader != reader:
        yield (
            f"{reader} still acts as leader, although {leader_term.leader} has replaced it. Before it answers a "
            "get, a leader must confirm that a majority still follows it, and it must step down when it sees a "
            "newer term."
        )


def _of_log(trace: Trace, leaders: LeaderHistory, miss: MissedWrite) -> Iterator[str]:
    """Yield a possible cause when the reader is the current leader: its log lacks the write, or it was not applied."""
    reader, value = miss.answer.replica, quoted(miss.write.value)
    elected_at = leaders.began_to_lead(reader, miss.answer.at)
    if reader != miss.done.replica and elected_at < miss.write.transmissions[0].at:
        yield (
            f"{miss.done.replica} took the write after {reader} had been elected. Perhaps followers accept entries "
            "from a leader of an older term."
        )
    elif reader in miss.replication.doubted:
        yield f"{reader} may have rejected {value}, and been elected without it. {_VOTING}"
    elif reader in miss.replication.holders(elected_at):
        yield (
            f"{reader} had received {value}, but returns an older value. Perhaps it has not applied the write "
            "yet, has lost it from its log, or applies writes out of log order."
        )
    elif not _has_snapshots(trace, miss):
        yield f"{reader} was elected without {value} in its log. {_VOTING} Or its voters lacked the write too."


def _of_no_write(trace: Trace, read: Attempt, answer: Answer) -> Diagnosis:
    """Diagnose a read that missed no acknowledged write: it contradicts an earlier read, or its value was never
    written.
    """
    asked_at, value = read.transmissions[0].at, quoted(answer.value)
    gets = [each for each in trace.attempts.values() if each.type == "get" and each.key == read.key]
    seen = [(get, done) for get in gets if (done := get.done) is not None and done.at < asked_at]
    other = max((each for each in seen if each[1].value != answer.value), key=lambda each: each[1].at, default=None)
    puts = [each for each in trace.attempts.values() if each.type != "get" and each.value == answer.value]
    if answer.value and all(each.key != read.key for each in puts):
        whose = f"it was written to key {quoted(puts[0].key)}" if puts else "it was never written"
        return Diagnosis(
            _of_read(read, answer),
            f"{value} was never the value of this key, {whose}: perhaps replies or log entries are mixed up.",
        )
    if other is None:
        return Diagnosis(_of_read(read, answer))
    return Diagnosis(
        in_order([*_of_read(*other), *_of_read(read, answer)]),
        f"{other[1].replica} has answered {quoted(other[1].value)} before, and {answer.replica} now returns "
        f"{value}. Reads must not go back in time: perhaps gets are served from uncommitted entries, or by "
        "two replicas that both act as leader.",
    )
