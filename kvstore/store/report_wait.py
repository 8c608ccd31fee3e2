"""A new leader's wait for the subscription reports of the nodes, before it answers requests that count subscribers."""

from collections.abc import Iterable
from typing import Final

from kvstore.commands.scripting.libraries import decode_function, function_record
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import LIBRARY, SCRIPT
from messages.ids import Instant
from messages.kvstore.call import Call
from messages.wire import Forward
from protocol.resp.text import ascii_lower

REPORTS_WAIT_S: Final = 0.3
"""Seconds that a node has to report its subscriber counts, after the heartbeat that tells it of the new term."""

_COUNTING: Final = ("publish", "pubsub", "spublish")


class ReportWait:
    """The requests that a new leader holds until the nodes have reported their subscribers.

    These are the requests that count subscribers (`PUBLISH`, `PUBSUB`) and, to keep the order, all later ones from the
    same nodes. The wait has a fixed length, because the leader cannot know which nodes have subscribers.
    """

    def __init__(self, heartbeat_s: float) -> None:
        self._lasts_s: Final = heartbeat_s + REPORTS_WAIT_S
        self._until: Instant | None = None
        self._gateways: Final[set[str]] = set()
        self.held: Final[list[Forward]] = []

    def admit(self, forwards: Iterable[Forward], keyspace: Keyspace) -> tuple[Forward, ...]:
        """Return the messages that need not wait, and hold the others."""
        admitted = []
        for forward in forwards:
            if forward.asker in self._gateways or any(_counts(each.call, keyspace) for each in forward.asked):
                self._gateways.add(forward.asker)
                self.held.append(forward)
            else:
                admitted.append(forward)
        return tuple(admitted)

    def is_over(self, at: Instant) -> bool:
        """Return True if the wait has ended at the timer tick `at`; the first tick starts it."""
        if self._until is None:
            self._until = Instant(at + self._lasts_s)
        return at >= self._until


def _counts(call: Call, keyspace: Keyspace) -> bool:
    """Return True if a call may run `PUBLISH` or `PUBSUB`; for Lua code, if its source contains either word."""
    if call.transaction is not None:
        return any(_counts(each, keyspace) for each in call.transaction.calls if isinstance(each, Call))
    name = ascii_lower(call.arguments[0])
    if name.startswith("eval") and len(call.arguments) > 1:
        script = call.arguments[1].lower()
        source = (keyspace.content(SCRIPT + script) or "").lower() if "sha" in name else script
        return any(command in source for command in _COUNTING)
    if name.startswith("fcall") and len(call.arguments) > 1:
        function = keyspace.content(function_record(call.arguments[1]))
        source = (function and keyspace.content(LIBRARY + decode_function(function).library)) or ""
        return any(command in source.lower() for command in _COUNTING)
    return name in _COUNTING
