"""What one connection asked and was answered: a history for the checker, and a second opinion on the protocol."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

import hiredis

from linearizability import CHANGED, ERROR, Request
from simulator.virtual.redis import scripts
from simulator.virtual.redis.order import ProgramOrder
from simulator.virtual.redis.random_commands import Command
from simulator.virtual.redis.random_ordered import waits_s

IN_ORDER: Final = "a connection is answered in the order of its requests, once each, and as the protocol has it"
EXPLAINED: Final = "a request that can be done is answered no error but that nobody leads, or knows (docs/errors.md)"

STAYS_KNOWN: Final = "a script that was run, or loaded, stays known, whoever leads (docs/clients.md)"

SERVED: Final = "while the same node leads, and all can talk to it, no request is given up"

NOT_DONE: Final = "UNAVAILABLE"
UNKNOWN: Final = "UNKNOWN"
_LOOKS: Final = frozenset({"GET", "HGET", "SMEMBERS"})
"""What clients ask about keys that they watch."""
_SURELY_WAITED: Final = 0.8
"""Clocks may go wrong by so much at most, and no client waits for less than this share of the time that it has said."""
_TRUE: Final = ("WRONGTYPE ", "ERR no such key", "ERR changes up to ")
"""Errors that are answers: whether they are right depends on what is under the key."""
_OK: Final = b"OK"


@dataclass(frozen=True, slots=True, kw_only=True)
class Sent:
    """A command that was sent as a whole."""

    command: Command
    at: float


class Transcript:
    """Follows a connection; `note` is given each request whose effect is known, or may be, and `report` what is wrong.

    A transaction is one request. What was read from a watched key stands in it, too: it is done only if that still
    holds.
    """

    def __init__(
        self,
        client: str,
        order: ProgramOrder,
        note: Callable[[Request], None],
        report: Callable[[str, str], None],
        was_steady: Callable[[float], bool],
        known: dict[str, float],
    ) -> None:
        """`was_steady` says whether the same node leads since then, and can be asked by all others.

        `known` says since when each script is known to have been run, by its text; all clients share it.
        """
        self._known: Final = known
        self._was_steady: Final = was_steady
        self._client: Final = client
        self._order: Final = order
        self._note: Final = note
        self._report: Final = report
        self._open: Final[deque[Sent]] = deque()
        self._queue: list[Command] | None = None
        self._watched: dict[str, tuple[Command, object] | None] = {}
        """By key that is watched, what was read from it then, and how; None before that."""
        self._watched_at = 0.0

    @property
    def is_waiting(self) -> bool:
        """Whether an answer is due."""
        return bool(self._open)

    @property
    def waits_for(self) -> str:
        """The command that is to be answered next."""
        return " ".join(self._open[0].command)[:60]

    def asked(self, command: Command, at: float) -> None:
        """A command is on its way, to its last byte."""
        self._open.append(Sent(command=command, at=at))

    def answered(self, answer: object, at: float) -> None:
        """The next answer has come."""
        if not self._open:
            self._report(IN_ORDER, f"{self._client} has asked nothing, and is answered {answer!r:.80}")
            return
        sent = self._open.popleft()
        name = sent.command[0]
        if isinstance(answer, hiredis.ReplyError) and not str(answer).startswith(_TRUE):
            self._refused(sent, str(answer))
        elif name in {"HELLO", "CHANGES", "PUBLISH"}:
            pass
        elif name in _SCRIPTS:
            self._ran(sent, answer, at)
        elif name == "SCRIPT":
            self._known.setdefault(sent.command[2], at)
        elif name in _EXPECTED or (self._queue is not None and name != "EXEC"):
            self._expected(sent, answer)
        elif name == "EXEC":
            self._executed(sent, answer, at)
        else:
            if name in _LOOKS and sent.command[1] in self._watched:
                self._watched[sent.command[1]] = sent.command, answer
            self._order.answered(sent.command, answer, sent.at, (each.command for each in self._open))
            self._add(sent.command, plain(answer), _asked_at(sent, answer, at), at)

    def broken(self) -> None:
        """Nothing more is heard: what was asked may have been done, or may still be."""
        while self._open:
            self._lost(self._open.popleft())

    def _expected(self, sent: Sent, answer: object) -> None:
        """What only the connection is concerned by has one right answer."""
        name, *arguments = sent.command
        is_queued = self._queue is not None and name not in {"MULTI", "DISCARD"}
        due = b"QUEUED" if is_queued else arguments[0].encode() if name == "ECHO" else _EXPECTED[name]
        if answer != due:
            self._report(IN_ORDER, _told(self._client, sent, answer))
        self._take_note(sent.command)
        if name == "WATCH":
            self._watched_at = sent.at

    def _take_note(self, command: Command) -> None:
        """What a command does to the connection."""
        match command:
            case ("MULTI",):
                self._queue = []
            case ("DISCARD",) | ("UNWATCH",) if self._queue is None or command[0] == "DISCARD":
                self._queue, self._watched = None, {}
            case ("WATCH", *keys):
                self._watched |= dict.fromkeys(keys)
            case _ if self._queue is not None:
                self._queue.append(command)
            case _:
                pass

    def _end_transaction(self) -> tuple[list[Command], list[tuple[Command, object]]]:
        """What it consisted of, and what was read from watched keys before."""
        queue, watched = self._queue or [], self._watched
        self._queue, self._watched = None, {}
        return queue, [read for read in watched.values() if read is not None]

    def _executed(self, sent: Sent, answer: object, at: float) -> None:
        """All of it was done, or, when a watched key has changed, nothing."""
        is_watching = bool(self._watched)
        queue, read = self._end_transaction()
        if answer is None:
            if not is_watching:
                self._report(IN_ORDER, f"{self._client} watches nothing, and its transaction is refused")
            elif len(read) == 1:
                self._refused_for_a_change(sent, *read[0], at)
            return
        if not isinstance(answer, list) or len(answer) != len(queue):
            self._report(IN_ORDER, f"{self._client} is answered {answer!r:.60} to a transaction of {len(queue)}")
            return
        asked = (*(command for command, _ in read), *queue)
        self._add(asked, (*(plain(was) for _, was in read), *map(plain, answer)), sent.at, at)

    def _refused_for_a_change(self, sent: Sent, command: Command, was: object, at: float) -> None:
        """What was there before WATCH, and was read behind it, is not there any more; a hash may have other changes."""
        if command[0] == "GET" and self._order.was_there(was, self._watched_at):
            self._add((CHANGED, command[1], was), None, sent.at, at)

    def _ran(self, sent: Sent, answer: object, at: float) -> None:
        """A script was run, and so it is known."""
        text = scripts.text_of(sent.command)
        self._known.setdefault(text, at)
        if text == scripts.FAILING:
            self._report(EXPLAINED, _told(self._client, sent, answer))
            return
        asked, answered = scripts.meant(sent.command, plain(answer))
        self._add(asked, answered, sent.at, at)

    def _is_due(self, sent: Sent, error: str) -> bool:
        """Whether a script has to be answered this: it fails, or nobody has run it before."""
        if sent.command[0] not in _SCRIPTS:
            return False
        text = scripts.text_of(sent.command)
        if error.startswith("NOSCRIPT"):
            if self._known.get(text, sent.at) < sent.at:
                self._report(STAYS_KNOWN, _told(self._client, sent, error))
            return True
        return text == scripts.FAILING and "in vain" in error

    def _refused(self, sent: Sent, error: str) -> None:
        """An error says that nothing was done, or that nobody knows; any other is one too many."""
        if self._is_due(sent, error):
            return
        word = error.partition(" ")[0]
        if word == UNKNOWN:
            self._lost(sent)
        elif sent.command[0] == "EXEC":
            self._end_transaction()
        if word not in {UNKNOWN, NOT_DONE}:
            self._report(EXPLAINED, _told(self._client, sent, error))
        elif self._was_steady(sent.at):
            self._report(SERVED, _told(self._client, sent, error))

    def _lost(self, sent: Sent) -> None:
        """Nobody knows what became of a command."""
        name = sent.command[0]
        if name == "EXEC":
            queue, _ = self._end_transaction()
            if queue:
                self._add(tuple(queue), None, sent.at, None)
        elif name in {"HELLO", "SCRIPT", "CHANGES", "PUBLISH"}:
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


_SCRIPTS: Final = frozenset({"EVAL", "EVALSHA"})
_EXPECTED: Final[dict[str, object]] = {
    "MULTI": _OK,
    "DISCARD": _OK,
    "WATCH": _OK,
    "UNWATCH": _OK,
    "PING": b"PONG",
    "ECHO": None,
}
"""What is answered to commands that say nothing of data; to ECHO, what it says."""


def _asked_at(sent: Sent, answer: object, at: float) -> float:
    """Who has waited in vain was told what was there in the end: nobody who waits is forgotten."""
    return min(sent.at + _SURELY_WAITED * waits_s(sent.command), at) if answer is None else sent.at


def _told(client: str, sent: Sent, answer: object) -> str:
    return f"{client} asked {' '.join(sent.command)!r:.60} and is answered {answer!r:.80}"


def plain(answer: object) -> object:
    """An answer as the checker takes it."""
    if isinstance(answer, hiredis.ReplyError):
        return ERROR
    if isinstance(answer, dict):
        return tuple(plain(word) for pair in answer.items() for word in pair)
    return tuple(map(plain, answer)) if isinstance(answer, list) else answer
