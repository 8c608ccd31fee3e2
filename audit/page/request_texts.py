"""The text of each client request of the page, and of its outcome, from the records of its arrival and its reply."""

from collections.abc import Iterator, Mapping
from contextlib import suppress

import msgspec

from audit.reading.records import Did, Event, Record, Took
from audit.timeline.describe_messages import quoted
from messages.descriptions import MACHINE_TYPES, Outcome, describe_request, machine_outcome, outcome_of
from messages.ids import request_id


def request_text(arrival: Record, mid: str) -> str:
    """Describe the request `mid` in the record of its arrival. That is empty if the record does not quote it."""
    message = _message_in(arrival, mid)
    return "" if message is None else quoted(describe_request(message))


def outcome_in(reply: Record, mid: str, kind: str) -> Outcome | None:
    """Return the outcome in the record of a reply to a request of type `kind`, if the record has it.

    Only the fields of the simulator protocol count, because a third-party replica may add any others.
    """
    if isinstance(reply, Event):
        return machine_outcome(result) if isinstance(result := reply.fields.get("result"), str) else None
    if (message := _message_in(reply, mid)) is None:
        return None
    names = "type", "leader", "reason", "value" if kind in {"get", "query"} else "result"
    outcome = outcome_of({name: message[name] for name in names if name in message}, of_machine=kind in MACHINE_TYPES)
    return outcome._replace(detail=quoted(outcome.detail))


def _message_in(record: Record, mid: str) -> Mapping[str, object] | None:
    if isinstance(record, Took | Did):
        with suppress(msgspec.MsgspecError, ValueError, RecursionError):
            for each in _messages(msgspec.json.decode(record.message if isinstance(record, Took) else record.value)):
                if request_id(each["MID"]) == mid:
                    return each
    return None


def _messages(value: object) -> Iterator[Mapping[str, object]]:
    """Yield the clients' messages in a batch of datagrams, in a message that the simulator saw, or `value` itself."""
    match value:
        case dict() if isinstance(value.get("MID"), str | int):
            yield value
        case {"message": inner}:
            yield from _messages(inner)
        case {"payloads": list(payloads)}:
            for payload in payloads:
                with suppress(msgspec.MsgspecError, ValueError, RecursionError):  # a damaged datagram
                    yield from _messages(msgspec.json.decode(payload) if isinstance(payload, str) else None)
        case _:
            pass
