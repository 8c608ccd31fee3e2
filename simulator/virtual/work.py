"""A machine-independent measure of the work of handling a message, from which its simulated duration is computed.

It counts the contents of the messages that an actor receives and sends. The records that commands visit and the steps
of scripts appear in no message; `util.work` counts those.
"""

from collections.abc import Iterable
from typing import Final

from msgspec import UNSET

from messages.kvstore.call import Call
from messages.kvstore.gateway import Received, StaleReadReplies, Traffic
from messages.kvstore.store import Forwarded, ReadStale
from messages.leadership import Propose
from messages.state_machine import Apply, LoadChunk
from messages.wire import Forward, ForwardReplies

BYTES_PER_UNIT: Final = 32
"""Bytes of requests or replies that count as one unit of work, like one argument or record."""


def units_in(message: object) -> float:
    """Count the arguments, records and client bytes in a message to or from the store or the gateway."""
    units = 0.0
    match message:
        case Traffic():
            units = sum(len(event.data) for event in message.events if isinstance(event, Received)) / BYTES_PER_UNIT
        case Forwarded():
            units = sum(_arguments(asked.call for asked in forward.asked) for forward in message.forwards)
        case Forward():
            units = sum(asked.call.characters for asked in message.asked) / BYTES_PER_UNIT
        case ReadStale():
            units = _arguments(message.calls)
        case Propose():
            units = len(message.batch.changes)
        case Apply():
            units = sum(len(entry.batch.changes) for entry in message.entries if entry.batch is not UNSET)
        case LoadChunk():
            units = len(message.chunk.records)
        case ForwardReplies():
            units = sum(len(answer) for _, answer in message.answers) / BYTES_PER_UNIT
        case StaleReadReplies():
            units = sum(map(len, message.answers)) / BYTES_PER_UNIT
        case _:
            pass
    return units


def _arguments(calls: Iterable[Call | str]) -> int:
    """Count the arguments of calls, including those that a transaction has queued."""
    return sum(
        len(call.arguments) + (0 if call.transaction is None else _arguments(call.transaction.calls))
        for call in calls
        if isinstance(call, Call)
    )
