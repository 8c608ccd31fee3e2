"""The structlog processors that turn a log call into a trail record. `trail/audit.py` lists them in order."""

import threading
from collections.abc import Callable, Container
from operator import itemgetter
from typing import Final

from structlog import DropEvent
from structlog.contextvars import get_contextvars
from structlog.typing import EventDict, Processor

from trail.levels import LEVEL_NUMBERS
from trail.records import Did, DidInContext, Event, Payloads, Took, TookInContext, Traced
from trail.values import plain, printable, snapshot

_OWN_FIELDS: Final = frozenset({"record", "at", "clock", "node", "level"})
"""The fields of an event that only the trail sets."""

_TOOK_FIELDS: Final = frozenset({"record", "event", *Took.__struct_fields__})
_DID_FIELDS: Final = frozenset({"record", "event", *Did.__struct_fields__})
_took_values: Final = itemgetter(*Took.__struct_fields__)
_did_values: Final = itemgetter(*Did.__struct_fields__)


def add_event_fields(
    node: str, clock: Callable[[], float], logical_clock: Callable[[], int], omitted: Container[str]
) -> Processor:
    """Return a processor that puts the format's fields before those of an event, or drops an `omitted` event.

    A field of the caller that has the name of one of them gets a trailing underscore, as in `node_`.
    """

    def process(_logger: object, method: str, fields: EventDict) -> EventDict:
        event, actor = fields.pop("event", None), fields.pop("actor", "node")
        name = event if type(event) is str else printable(event, str)
        if name in omitted:
            raise DropEvent
        if not _OWN_FIELDS.isdisjoint(fields):
            fields = {f"{key}_" if key in _OWN_FIELDS else key: value for key, value in fields.items()}
        return {
            "record": "event",
            "at": clock(),
            "clock": logical_clock(),
            "node": node,
            "event": name,
            "level": method,
            "actor": actor if type(actor) is str else printable(actor, str),
            **fields,
        }

    return process


def add_traced_fields(node: str, clock: Callable[[], float], logical_clock: Callable[[], int]) -> Processor:
    """Return a processor that adds the format's fields to a delivery or port call."""

    def process(_logger: object, _method: str, fields: EventDict) -> EventDict:
        fields["record"] = fields["event"]
        fields["at"] = clock()
        fields["clock"] = logical_clock()
        fields["node"] = node
        return fields

    return process


def inherit_contextvars() -> list[Processor]:
    """Return a processor, if any is needed, that adds the context variables bound now to other threads' records.

    A new thread starts with an empty context, and a program cannot bind variables on the actors' threads.
    """
    inherited, creator = get_contextvars(), threading.get_ident()

    def process(_logger: object, _method: str, record: EventDict) -> EventDict:
        if threading.get_ident() != creator:
            for name, value in inherited.items():
                record.setdefault(name, value)
        return record

    return [process] if inherited else []


def write_event(write: Callable[[EventDict], None], level_min: int) -> Processor:
    """Return a processor that passes the events from `level_min` up to `write`. Lower ones are only printed."""

    def process(_logger: object, method: str, record: EventDict) -> EventDict:
        if LEVEL_NUMBERS[method] >= level_min:
            write(record)
        return record

    return process


def write_traced(write: Callable[[Traced, int], None] | None) -> Processor:
    """Return a processor that passes deliveries and port calls to `write`, with the bytes of payload that they hold."""

    def process(_logger: object, _method: str, record: EventDict) -> EventDict:
        if write is None:
            return record
        if record["record"] == "took":
            message = record["message"]
            weight_bytes = sum(map(len, message.payloads)) if type(message) is Payloads else 0
            if len(record) == len(_TOOK_FIELDS):
                write(Took(*_took_values(record)), weight_bytes)
            else:
                fields = {name: record[name] for name in Took.__struct_fields__}
                write(TookInContext(**fields, context=_context(record, _TOOK_FIELDS)), weight_bytes)
        elif len(record) == len(_DID_FIELDS):
            write(Did(*_did_values(record)), 0)
        else:
            fields = {name: record[name] for name in Did.__struct_fields__}
            write(DidInContext(**fields, context=_context(record, _DID_FIELDS)), 0)
        return record

    return process


def _context(record: EventDict, own: Container[str]) -> Event:
    """Return the context variables of a delivery or port call: its fields that are not in `own`."""
    return snapshot({str(plain(name)): plain(value) for name, value in record.items() if name not in own})
