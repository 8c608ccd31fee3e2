"""The look-ahead over a batch: the host starts consecutive calls of methods together, which saves a round trip each.

The store still executes every call by itself and in order, so the replies and the log are the same as without it. The
host only has the result sooner. It has computed that from the keys as they were when the calls were started, plus the
writes of the calls before. If the store rolls anything back, or executes another request in between, such as that of a
blocked client, the remaining results are discarded, and the methods run again.

Each call gets its time when it is started, and that becomes the batch's time when the store executes it.

A replay starts no calls. So nothing here may change the batch, or count as its work.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import Final

from msgspec import UNSET

from kvstore.commands.scripting.objects import OCALLS, begin_call, key_of, parse_call, read_object
from kvstore.commands.sessions.lifecycle import find_session
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError
from kvstore.keyspace import records
from kvstore.keyspace.records import HASH, SESSION
from messages.kvstore.call import Call
from protocol.objects import SMALL_VALUE_MAX, Found, MethodCall, Read
from protocol.resp.text import ascii_lower
from util.work import WORK


class Lookahead:
    """The look-ahead of one batch.

    `requests` yields the request that is being executed, and then the waiting ones. `may_start` returns False for a
    command that the batch would refuse, or might not reach.
    """

    def __init__(self, requests: Callable[[], Iterator[Call]], may_start: Callable[[Call], bool]) -> None:
        self._requests: Final = requests
        self._may_start: Final = may_start
        self._request: Call | None = None
        self._commands: deque[Call | str] = deque()
        """The commands of `_request`, from the latest start on."""
        self._offered: Final[deque[tuple[tuple[str, ...], MethodCall]]] = deque()
        self._started: Sequence[MethodCall] = ()
        """The calls that the host was offered, with their commands, and its queue of those that it has started."""
        self._begun = self._rollbacks = 0
        """The batch's numbers of requests and of rollbacks at the beginning of the latest call."""
        self._has_discarded = False
        """True once results were discarded. The batch then starts no more calls, which limits the waste."""

    def begin_call(self, context: ExecutionContext, arguments: tuple[str, ...]) -> MethodCall:
        """Return the call of the current command. If it has not been started, offer it and the next ones."""
        is_undisturbed = context.begun <= self._begun + 1 and context.overlay.rollbacks == self._rollbacks
        self._begun, self._rollbacks = context.begun, context.overlay.rollbacks
        if self._started and self._offered:  # a call that the host has refused stays in its queue
            expected, call = self._offered.popleft()
            if expected is arguments and is_undisturbed:
                context.read_clock(call.now_us)
                return call
            self._started, self._has_discarded = (), True
        elif not self._has_discarded:
            self._offered.clear()
            units = WORK.units
            self._started = context.objects.start(self._calls(context, arguments), partial(self._peek, context))
            WORK.units = units
            if self._started:
                call = self._offered.popleft()[1]
                context.read_clock(call.now_us)
                return call
        return begin_call(context, arguments)

    def _calls(self, context: ExecutionContext, arguments: tuple[str, ...]) -> Iterator[MethodCall]:
        """Yield the call with these arguments, and those that are to be executed directly after it."""
        requests = self._requests()
        if (request := next(requests, None)) is None or context.headroom is not None:  # above the memory limit
            return
        if request is not self._request:
            self._request, self._commands = request, deque(_commands_of(request))
        while self._commands and getattr(self._commands[0], "arguments", None) is not arguments:
            self._commands.popleft()
        if not self._commands:  # in a transaction
            return
        clock, least_us = context.clock, context.now_ms * 1000
        for command in chain(self._commands, _following(context, request, requests)):
            if isinstance(command, str) or command.db != context.db or ascii_lower(command.arguments[0]) not in OCALLS:
                return
            try:
                call = parse_call(context, command.arguments, least_us if clock is None else clock.peek(least_us))
            except CommandError:
                return
            if len(call.arguments) > SMALL_VALUE_MAX or call.is_watched or not self._may_start(command):
                return
            self._offered.append((command.arguments, call))
            least_us = call.now_us + (clock is not None)
            yield call

    def _peek(self, context: ExecutionContext, key: str, read: Read) -> Found | None:
        """Read a hash. Return None if the key has another type, or if the read could delete expired data."""
        overlay = context.overlay
        content = overlay.record(overlay.prefix + key_of(key, read.field))
        if content is not None and (
            content[0] != HASH
            or records.expiry_of(content) is not None
            or overlay.field_expiries(records.collection_id_of(content)) is not None
        ):
            return None
        return read_object(context, key, read)


def _commands_of(request: Call) -> Iterable[Call | str]:
    pipeline = request.transaction
    return pipeline.calls if pipeline is not None and pipeline.is_pipeline is True else (request,)


def _following(context: ExecutionContext, current: Call, requests: Iterable[Call]) -> Iterator[Call | str]:
    """Yield the commands of the waiting requests, up to one of another user, or one that its session would refuse."""
    names = set() if current.session is UNSET else {current.session[0]}
    for request in requests:
        if request.user != current.user:
            return
        if request.session is not UNSET:
            name, number = request.session
            session = find_session(context, SESSION + name)
            if name in names or session is None or number <= session.number:
                return
            names.add(name)
        yield from _commands_of(request)
