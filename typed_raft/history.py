"""Recording of a test's Redis commands, and the check that their replies are linearizable. See `docs/python.md`."""

import math
import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from enum import Enum
from typing import Final, TypeAlias

from linearizability import Lifetimes, Request, Undecided, Unexplained, judge, with_ends
from linearizability.model_check import STEPS_MAX
from linearizability.supported import check_key_types, normalized_command, normalized_reply

__all__ = ["Call", "History", "NotLinearizableError", "UndecidedError"]

Word: TypeAlias = str | bytes | int | float


class _Missing(Enum):
    REPLY = "no reply"


class NotLinearizableError(AssertionError):
    """No order of the calls explains their replies. The message names a minimal set of conflicting calls."""


class UndecidedError(Exception):
    """The search reached its limit of steps, so the history may or may not be linearizable."""


@dataclass(slots=True, kw_only=True)
class Call:
    """One command of a client, or a transaction as a tuple of commands, with its reply.

    Times are seconds on a clock that all clients share. If `returned_at` is None, the outcome is unknown: the command
    may execute at any time after `invoked_at`, or never.
    """

    client: str
    command: tuple[Word, ...] | tuple[tuple[Word, ...], ...]
    invoked_at: float
    returned_at: float | None = None
    reply: object = _Missing.REPLY


class History:
    """The calls of concurrent clients on keys that did not exist before. Threads and tasks can share one history.

    To check the calls of several processes on one machine, pass all their `calls` to a new history.

    The checker knows transactions and the basic commands of strings, hashes, sets, lists and sorted sets. Use each key
    either as a string or as a collection for the whole history.
    """

    def __init__(self, calls: Iterable[Call] = ()) -> None:
        self._calls: Final = dict(enumerate(calls))
        self._next = len(self._calls)
        self._lock: Final = threading.Lock()

    @property
    def calls(self) -> list[Call]:
        """Copies of the calls so far. A call that is still in flight has an unknown outcome."""
        with self._lock:
            return [replace(call) for call in self._calls.values()]

    @contextmanager
    def record(self, *command: Word | tuple[Word, ...], client: str | None = None) -> Iterator[Call]:
        """Record a command, given as its words, or a transaction, given as one tuple for each command.

        The block sends it once, and assigns the result to the `reply` of the yielded call. An exception passes through
        and leaves the outcome unknown; only `UNAVAILABLE`, which means that nothing was executed, removes the call.
        `client` is a name for explanations, by default the thread's. Raises ValueError for an unsupported command.
        """
        words = tuple(each for each in command if not isinstance(each, tuple))
        commands = tuple(each for each in command if isinstance(each, tuple))
        if words and commands:
            raise ValueError("Pass either the words of one command, or one tuple for each command of a transaction.")
        name = client or threading.current_thread().name
        call = Call(client=name, command=words or commands, invoked_at=time.monotonic())
        _request(call)
        with self._lock:
            number, self._next = self._next, self._next + 1
            self._calls[number] = call
        try:
            yield call
        except Exception as error:
            if str(error).startswith("UNAVAILABLE"):
                with self._lock:
                    del self._calls[number]
            raise
        finished = replace(call, returned_at=time.monotonic())
        _request(finished)
        with self._lock:
            call.returned_at = finished.returned_at

    def check(self, *, early_expiry_s: float = math.inf, steps_max: int = STEPS_MAX) -> None:
        """Raise NotLinearizableError unless a single server, executing one call at a time, could give these replies.

        A key with a TTL may expire up to `early_expiry_s` seconds early, and arbitrarily late. Raises UndecidedError
        after `steps_max` search steps on one group of keys, and ValueError for a history that the model cannot check.
        """
        requests = [_request(call) for call in self.calls]
        if all(request.returned_at is None for request in requests):
            raise ValueError("The history has no call with a reply, so there is nothing to check.")
        check_key_types(command for request in requests for command in _commands(request.asked))
        zero_s = min(request.invoked_at for request in requests)
        requests = with_ends(requests, early_s=early_expiry_s, late_s=None)
        match judge(requests, model=Lifetimes(requests), steps_max=steps_max, zero_s=zero_s):
            case Unexplained(explanation=explanation):
                raise NotLinearizableError(explanation)
            case Undecided(explanation=explanation):
                raise UndecidedError(f"{explanation}; raise steps_max, or spread the calls over more keys")
            case None:
                pass


def _is_transaction(command: Sequence[object]) -> bool:
    return bool(command) and all(isinstance(each, tuple) for each in command)


def _commands(command: Sequence[object]) -> list[tuple[bytes, ...]]:
    """Return the commands of a transaction, or the single command, in the form of the model."""
    parts = [each for each in command if isinstance(each, tuple)] if _is_transaction(command) else [command]
    return [normalized_command(each) for each in parts]


def _request(call: Call) -> Request:
    """Translate a call for the checker; raises ValueError if the model does not support its command or its reply."""
    commands = _commands(call.command)
    asked = tuple(commands) if _is_transaction(call.command) else commands[0]
    request = Request(client=call.client, asked=asked, invoked_at=call.invoked_at, returned_at=call.returned_at)
    if call.returned_at is None:
        return request
    if call.reply is _Missing.REPLY:
        raise ValueError(f"{call.command!r:.80} has returned without a reply: assign it to call.reply.")
    if not _is_transaction(call.command):
        return replace(request, answered=normalized_reply(commands[0], call.reply))
    if not isinstance(call.reply, list | tuple) or len(call.reply) != len(commands):
        raise ValueError(f"The transaction needs a list of {len(commands)} replies, not {call.reply!r:.80}.")
    return replace(request, answered=tuple(map(normalized_reply, commands, call.reply)))
