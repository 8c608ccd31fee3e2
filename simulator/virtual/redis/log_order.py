"""The order in which leaders executed the clients' writes, as a hint for the linearizability check.

A committed entry names its requests in that order, with their replies. They are matched with the history by content and
time: two requests with the same commands and reply, both in flight at that commit, can take each other's place. If only
their writes are the same, as with a transaction that also reads, the search has to place them.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import hiredis
from msgspec import UNSET

from actors.runtime.interface import Handler
from linearizability import CHANGED, ERROR, Hint, Request
from linearizability.expiry import ENDS
from linearizability.random_pops import DRAWN
from linearizability.streams import MARK, READ_MARKED
from linearizability.typed_values import ONLY_READING
from messages.kvstore.call import Call
from messages.kvstore.store import Forwarded
from messages.wire import Forward
from simulator.virtual.redis import scripts
from simulator.virtual.redis.transcript import plain
from simulator.virtual.redis.workloads.random_commands import Command
from simulator.virtual.redis.workloads.random_ordered import waits_s
from simulator.virtual.world.monitor import InvariantMonitor

_READS: Final = frozenset({"MGET", *(name.decode() for name in ONLY_READING)})
_SCRIPTS: Final = frozenset({"EVAL", "EVALSHA", "FCALL"})
_PSEUDO: Final = frozenset({CHANGED, DRAWN, ENDS, MARK, READ_MARKED})
_UNKNOWN: Final = object()
"""The placeholder for a reply that was lost, or is too long to be stored in its entry."""


class _Writes(NamedTuple):
    """The commands of a request without its reads, and their replies; None if those are unknown."""

    commands: tuple[Command, ...]
    replies: tuple[object, ...] | None


class LogOrder:
    """Records the requests that reach the stores, and finds them again in the committed log."""

    def __init__(self) -> None:
        self._forwards: Final[list[Forward]] = []

    def watch(self, handle: Handler) -> Handler:
        """Wrap the handler of a store."""

        def take(message: object) -> object:
            if isinstance(message, Forwarded):
                self._forwards.extend(message.forwards)
            return handle(message)

        return take

    def hint(self, history: Sequence[Request], monitor: InvariantMonitor) -> Hint:
        """Return the order of the writes in `history`, and those without a reply that no committed entry names."""
        unmatched = defaultdict[_Writes, list[Request]](list)
        for request in history:
            writes = _writes(request.asked, _UNKNOWN if request.returned_at is None else request.answered)
            if writes is not None:
                unmatched[writes].append(request)
        matched: list[tuple[tuple[Command, ...], Request]] = []
        uncertain: set[tuple[Command, ...]] = set()  # executed, but by which request is unknown
        unordered: set[int] = set()
        for writes, at in self._executions(monitor):
            candidates = () if writes.replies is None else (writes, writes._replace(replies=None))
            rivals = _in_flight(unmatched[writes], at) if candidates else []
            if any((each.asked, each.answered) != (rivals[0].asked, rivals[0].answered) for each in rivals):
                unordered.update(map(id, rivals))
            if found := next(filter(None, (_take(unmatched[each], at) for each in candidates)), None):
                matched.append((writes.commands, found))
            else:
                uncertain.add(writes.commands)
        order = (
            request
            for commands, request in matched
            if id(request) not in unordered and (request.returned_at is not None or commands not in uncertain)
            if not any(map(waits_s, commands))  # listed before the pipeline in the middle of which it was served
        )
        never = (
            request
            for (commands, replies), requests in unmatched.items()
            if replies is None and commands not in uncertain
            for request in requests
        )
        return Hint(order, never)

    def _executions(self, monitor: InvariantMonitor) -> Iterator[tuple[_Writes, float]]:
        """Yield the writes of the committed log in order, each with the time of its commit."""
        sent = defaultdict[tuple[str, int, int], list[Call]](list)
        for forward in self._forwards:
            for number, asked in enumerate(forward.asked, forward.first):
                if asked.ends is UNSET and asked.call not in (calls := sent[forward.asker, forward.term, number]):
                    calls.append(asked.call)
        for entry, at in zip(monitor.entries, monitor.committed_at, strict=True):
            for stored in () if entry.batch is UNSET else entry.batch.answers:
                calls = sent[stored.asker, entry.term, stored.number]
                # A gateway resends an abandoned request as a placeholder, and the leader may have executed either.
                reply = _parsed(stored.answer) if len(calls) == 1 else _UNKNOWN
                executed = (_effect(*each) for call in calls for each in _parts(call, reply))
                yield from ((writes, at) for writes in executed if writes is not None)


def _in_flight(requests: list[Request], at: float) -> list[Request]:
    return [each for each in requests if each.invoked_at <= at <= (each.returned_at or math.inf)]


def _take(requests: list[Request], at: float) -> Request | None:
    """Remove and return the request that was in flight at `at`, and is least useful for later commits."""
    if not (in_flight := _in_flight(requests, at)):
        return None
    found = min(in_flight, key=lambda each: each.returned_at or -each.invoked_at)
    requests[:] = [each for each in requests if each is not found]
    return found


def _parsed(reply: str | None) -> object:
    if reply is None:
        return _UNKNOWN
    reader = hiredis.Reader()
    reader.feed(reply.encode("latin-1"))
    return plain(reader.gets())


def _parts(call: Call, reply: object) -> Iterator[tuple[Call, object]]:
    """Split a pipeline into the calls that were executed. A call in a session counts as a pipeline of one."""
    is_pipeline = call.transaction is not None and call.transaction.is_pipeline is True
    if not is_pipeline and call.session is UNSET:
        yield call, reply
    elif reply is _UNKNOWN or isinstance(reply, tuple):
        calls = call.transaction.calls if call.transaction is not None and is_pipeline else (call,)
        replies = reply if isinstance(reply, tuple) else (reply,) * len(calls)
        yield from ((each, own) for each, own in zip(calls, replies, strict=False) if isinstance(each, Call))


def _effect(call: Call, reply: object) -> _Writes | None:
    """Return the writes of a command, transaction or script as the history has them; None if it was refused."""
    is_script, words = call.transaction is None and call.arguments[0] in _SCRIPTS, _words(call)
    if reply is ERROR or (reply is None and (is_script or call.transaction is not None)):
        return None
    if call.transaction is not None:
        commands = (_words(each) if isinstance(each, Call) else ("GET",) for each in call.transaction.calls)
        return _writes(tuple(commands), reply)
    if is_script and not scripts.is_known(call.arguments):
        return None  # of a client that keeps no history
    if is_script and reply is _UNKNOWN:
        return _writes(scripts.maybe_done(words) or (), reply)
    return _writes(*scripts.meant(words, reply)) if is_script else _writes(words, reply)


def _words(call: Call) -> Command:
    """Return a call's arguments as its client has written them. A call has one character for each byte of UTF-8."""
    return tuple(word.encode("latin-1").decode(errors="replace") for word in call.arguments)


def _writes(asked: Sequence[object], answered: object) -> _Writes | None:
    """Return the writes of a request; None if it has none, or is one of the checker's pseudo-commands."""
    is_group = all(isinstance(each, tuple) for each in asked)
    commands = [tuple(map(str, each)) for each in (asked if is_group else (asked,)) if isinstance(each, tuple)]
    replies = answered if is_group and isinstance(answered, tuple) else (answered,) * len(commands)
    kept = [pair for pair in zip(commands, replies, strict=False) if pair[0][0] not in _READS]
    if not kept or asked[0] in _PSEUDO:
        return None
    return _Writes(
        tuple(_with_fixed_timeout(each) for each, _ in kept),
        None if answered is _UNKNOWN else tuple(own for _, own in kept),
    )


def _with_fixed_timeout(command: Command) -> Command:
    """Return a blocking command with a timeout of 1, because it is resent with the time that it has left."""
    if not waits_s(command):
        return command
    at = command.index("BLOCK") + 1 if "BLOCK" in command else len(command) - 1
    return *command[:at], "1", *command[at + 1 :]
