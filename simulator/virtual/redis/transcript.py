"""The requests and replies of one connection: input for the linearizability checker, and checks of the protocol."""

import math
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

import hiredis

from linearizability import CHANGED, ERROR, Request
from linearizability.streams import MARK, READ_MARKED, entries_in
from simulator.virtual.redis import scripts
from simulator.virtual.redis.order import ProgramOrder
from simulator.virtual.redis.workloads.random_commands import Command
from simulator.virtual.redis.workloads.random_ordered import waits_s

IN_ORDER: Final = "a connection is answered in the order of its requests, once each, and as the protocol has it"
EXPLAINED: Final = "a request that can be done is answered no error but that nobody leads, or knows (docs/errors.md)"

STAYS_KNOWN: Final = "a script that was run, or loaded, stays known, whoever leads (docs/clients.md)"

SERVED: Final = "while the same node leads, and all can talk to it, no request is given up"

GUARDED: Final = "a transaction does not execute after its WATCH has failed (docs/errors.md)"

NOT_DONE: Final = "UNAVAILABLE"
UNKNOWN: Final = "UNKNOWN"
_LOOKS: Final = frozenset({"GET", "HGET", "SMEMBERS"})
"""The commands with which clients read keys that they WATCH."""
_SURELY_WAITED: Final = 0.8
"""The fraction of its timeout for which a blocking command must wait, unless a fast clock ends the wait sooner."""
_TRUE: Final = ("WRONGTYPE ", "ERR no such key", "ERR changes up to ", "NOGROUP ", "BUSYGROUP ", "ERR The XGROUP ")
"""Prefixes of error replies that depend on the stored data, and so go to the checker like any other result."""
_OK: Final = b"OK"


@dataclass(frozen=True, slots=True, kw_only=True)
class Sent:
    """A command whose last byte was sent, and the time of sending."""

    command: Command
    at: float


class Transcript:
    """Matches a connection's replies to its commands, and turns them into operations of the history.

    `note` receives each request that took effect or may have; `report` receives protocol violations. A transaction is
    one request. It includes the reads of its watched keys, because it executes only if those values are still current.
    """

    def __init__(
        self,
        client: str,
        order: ProgramOrder,
        note: Callable[[Request], None],
        report: Callable[[str, str], None],
        was_steady: Callable[[float], bool],
        known: dict[str, float],
        executed_by: Callable[[float], float] = lambda _: math.inf,
        fastest_clock: Callable[[], float] = lambda: 1.0,
    ) -> None:
        """Create a transcript; `was_steady(t)` is true if one leader has been reachable from all nodes since `t`.

        `known` maps each script's source to the time since which it must be cached; all clients share it.
        `executed_by(t)` is the time by which the leader must have executed a command that was sent at `t`.
        `fastest_clock()` is the highest rate at which a node's clock may run.
        """
        self._fastest_clock: Final = fastest_clock
        self.executed_by = executed_by
        self.has_moved_since: Callable[[float], bool] = lambda _: False
        """True if a resumable connection has left a node since that time, so that it has lost its watched keys."""
        self._known: Final = known
        self._was_steady: Final = was_steady
        self._client: Final = client
        self._order: Final = order
        self._note: Final = note
        self._report: Final = report
        self._open: Final[deque[Sent]] = deque()
        self._queue: list[Command] | None = None
        self._watched: dict[str, tuple[Command, object] | None] = {}
        """For each watched key, the command that read it after WATCH and the reply; None until it has been read."""
        self._watched_at = 0.0
        self._has_failed_watch = False

    @property
    def is_waiting(self) -> bool:
        """True if a command is waiting for its reply."""
        return bool(self._open)

    @property
    def waits_for(self) -> str:
        """The oldest command without a reply, shortened for display."""
        return " ".join(self._open[0].command)[:60]

    def asked(self, command: Command, at: float) -> None:
        """Record a command that has been sent completely."""
        self._open.append(Sent(command=command, at=at))

    def malformed(self, error: Exception) -> None:
        """Report a reply that is not valid RESP."""
        self._report(IN_ORDER, f"{self._client} cannot parse a reply: {error}")

    def answered(self, answer: object, at: float) -> None:
        """Match a reply to the oldest pending command, check it, and add the operation to the history."""
        if not self._open:
            self._report(IN_ORDER, f"{self._client} has no pending request, but got the reply {answer!r:.80}")
            return
        sent = self._open.popleft()
        name = sent.command[0]
        if isinstance(answer, hiredis.ReplyError) and not str(answer).startswith((*_TRUE, scripts.FAILED)):
            self._refused(sent, str(answer))
        elif name in {"HELLO", "CHANGES", "PUBLISH", "KEYS", "FUNCTION"}:
            pass
        elif name in _SCRIPTS:
            self._ran(sent, answer, at)
        elif name == "SCRIPT":
            self._known.setdefault(sent.command[2], at)
        elif name in _EXPECTED or (self._queue is not None and name != "EXEC"):
            self._expected(sent, answer)
        elif name == "EXEC":
            self._executed(sent, answer, at)
        elif name == "XREAD" and sent.command[-1] == "$":
            self._read_new_entries(sent, plain(answer), at)
        else:
            if name in _LOOKS and sent.command[1] in self._watched:
                self._watched[sent.command[1]] = sent.command, answer
            self._order.answered(sent.command, answer, sent.at, (each.command for each in self._open))
            self._add(sent.command, plain(answer), _asked_at(sent, answer, at, self._fastest_clock()), at)

    def broken(self) -> None:
        """Record all pending commands as having an unknown outcome, because the connection broke."""
        while self._open:
            self._lost(self._open.popleft())

    def _read_new_entries(self, sent: Sent, answer: object, at: float) -> None:
        """Record a blocking XREAD with `$` as two operations: it takes the stream's last ID, and later reads from it.

        Without a deadline for the first, a read that skips entries would pass for one that reached the leader late.
        """
        key, name = sent.command[-2], f"{self._client}@{sent.at}"
        first_id = next((id_ for id_, _ in entries_in(answer)), None)
        self._add((MARK, key, name), first_id, sent.at, min(at, self.executed_by(sent.at)))
        self._add((READ_MARKED, key, name), answer, _asked_at(sent, answer, at, self._fastest_clock()), at)

    def _expected(self, sent: Sent, answer: object) -> None:
        """Check the reply to a command that affects only connection state, and so has exactly one correct reply."""
        name, *arguments = sent.command
        is_queued = self._queue is not None and name not in {"MULTI", "DISCARD"}
        due = b"QUEUED" if is_queued else arguments[0].encode() if name == "ECHO" else _EXPECTED[name]
        if answer != due:
            self._report(IN_ORDER, _told(self._client, sent, answer))
        self._take_note(sent.command)
        if name == "WATCH":
            self._watched_at = sent.at

    def _take_note(self, command: Command) -> None:
        """Apply a command to the tracked connection state: the MULTI queue and the watched keys."""
        match command:
            case ("MULTI",):
                self._queue = []
            case ("DISCARD",) | ("UNWATCH",) if self._queue is None or command[0] == "DISCARD":
                self._end_transaction()
            case ("WATCH", *keys):
                self._watched |= dict.fromkeys(keys)
            case _ if self._queue is not None:
                self._queue.append(command)
            case _:
                pass

    def _end_transaction(self) -> tuple[list[Command], list[tuple[Command, object]]]:
        """Clear the transaction state, and return the queued commands and the reads of watched keys."""
        queue, watched = self._queue or [], self._watched
        self._queue, self._watched, self._has_failed_watch = None, {}, False
        return queue, [read for read in watched.values() if read is not None]

    def _executed(self, sent: Sent, answer: object, at: float) -> None:
        """Handle the reply to EXEC: all queued commands executed, or none because a watched key changed."""
        is_watching, has_failed_watch = bool(self._watched), self._has_failed_watch
        queue, read = self._end_transaction()
        if answer is None:
            if not is_watching:
                self._report(IN_ORDER, f"{self._client} watches no key, but its transaction was aborted")
            elif len(read) == 1 and not has_failed_watch and not self.has_moved_since(self._watched_at):
                self._refused_for_a_change(sent, *read[0], at)
            return
        if has_failed_watch:
            self._report(GUARDED, _told(self._client, sent, answer))
        if not isinstance(answer, list) or len(answer) != len(queue):
            self._report(IN_ORDER, f"{self._client} got {answer!r:.60} for a transaction of {len(queue)} commands")
            return
        asked = (*(command for command, _ in read), *queue)
        self._add(asked, (*(plain(was) for _, was in read), *map(plain, answer)), sent.at, at)

    def _refused_for_a_change(self, sent: Sent, command: Command, was: object, at: float) -> None:
        """Add an operation to the history which asserts that a watched key changed, because EXEC was aborted.

        This is done only if the value read, `was`, had been written before the WATCH, and only for GET: a hash or set
        may have changed in a part that was not read.
        """
        if command[0] == "GET" and self._order.was_there(was, self._watched_at):
            self._add((CHANGED, command[1], was), None, sent.at, at)

    def _ran(self, sent: Sent, answer: object, at: float) -> None:
        """Record a script that ran to its end, and which must be cached from now on."""
        text = scripts.text_of(sent.command)
        self._known.setdefault(text, at)
        if text == scripts.ABORTED or (text == scripts.FAILING) != isinstance(answer, hiredis.ReplyError):
            self._report(EXPLAINED, _told(self._client, sent, answer))
            return
        asked, answered = scripts.meant(sent.command, plain(answer))
        self._add(asked, answered, sent.at, at)

    def _is_due(self, sent: Sent, error: str) -> bool:
        """Return True if a script's error reply is an expected kind: its deliberate abort, or NOSCRIPT.

        NOSCRIPT for a script that must already be cached is also reported as a finding.
        """
        if sent.command[0] not in _SCRIPTS:
            return False
        text = scripts.text_of(sent.command)
        if error.startswith("NOSCRIPT"):
            if self._known.get(text, sent.at) < sent.at:
                self._report(STAYS_KNOWN, _told(self._client, sent, error))
            return True
        return text == scripts.ABORTED and "changed nothing" in error

    def _refused(self, sent: Sent, error: str) -> None:
        """Handle an error reply: UNAVAILABLE means not executed, UNKNOWN maybe executed, and any other is a finding."""
        if self._is_due(sent, error):
            return
        word = error.partition(" ")[0]
        if word == "EXECABORT" and self._has_failed_watch:
            self._end_transaction()
            return
        self._has_failed_watch |= sent.command[0] == "WATCH"
        if word == UNKNOWN:
            self._lost(sent)
        elif sent.command[0] == "EXEC":
            self._end_transaction()
        if word not in {UNKNOWN, NOT_DONE}:
            self._report(EXPLAINED, _told(self._client, sent, error))
        elif self._was_steady(sent.at):
            self._report(SERVED, _told(self._client, sent, error))

    def _lost(self, sent: Sent) -> None:
        """Record a command whose outcome is unknown."""
        name = sent.command[0]
        if name == "EXEC":
            queue, _ = self._end_transaction()
            if queue:
                self._add(tuple(queue), None, sent.at, None)
        elif name in {"HELLO", "SCRIPT", "CHANGES", "PUBLISH", "KEYS", "FUNCTION"}:
            pass
        elif name in _SCRIPTS:
            asked = scripts.maybe_done(sent.command)
            if asked is not None:
                self._add(asked, None, sent.at, None)
        elif name in _EXPECTED or self._queue is not None:
            if name != "WATCH":
                self._take_note(sent.command)
        else:
            self._add(sent.command, None, sent.at, None)

    def _add(self, asked: Sequence[object], answered: object, invoked_at: float, returned_at: float | None) -> None:
        self._note(
            Request(
                client=self._client,
                asked=tuple(asked),
                answered=answered,
                invoked_at=invoked_at,
                returned_at=returned_at,
            )
        )


_SCRIPTS: Final = frozenset({"EVAL", "EVALSHA", "FCALL"})
_EXPECTED: Final[dict[str, object]] = {
    "MULTI": _OK,
    "DISCARD": _OK,
    "WATCH": _OK,
    "UNWATCH": _OK,
    "PING": b"PONG",
    "ECHO": None,
}
"""The fixed replies to commands that do not touch data; ECHO must return its argument."""


def _asked_at(sent: Sent, answer: object, at: float, fastest_clock: float) -> float:
    """Return the invocation time for the history; for a blocking command that timed out, near the end of its wait.

    The checker thus requires that no element was available then, which detects lost wake-ups.
    """
    if answer is not None:
        return sent.at
    return min(sent.at + min(_SURELY_WAITED, 1 / fastest_clock) * waits_s(sent.command), at)


def _told(client: str, sent: Sent, answer: object) -> str:
    return f"{client} sent {' '.join(sent.command)!r:.60} and got the reply {answer!r:.80}"


def plain(answer: object) -> object:
    """Convert a hiredis reply into the hashable form that the checker takes."""
    if isinstance(answer, hiredis.ReplyError):
        return scripts.replies_in(str(answer)) if str(answer).startswith(scripts.FAILED) else ERROR
    if isinstance(answer, dict):
        return tuple(plain(word) for pair in answer.items() for word in pair)
    return tuple(map(plain, answer)) if isinstance(answer, list) else answer
