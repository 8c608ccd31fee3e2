"""Requests whose effect the checker does not know, such as a `delete` that is sent by hand, and what they hide.

Such a request may change each key that occurs in its fields, and any key if it has no field `key`.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from linearizability import Operation
from simulator.clients.requests import Attempt, Outcome


def operations(attempts: Collection[Attempt]) -> Iterator[Operation]:
    """Yield the input of the linearizability check, without the replies that such a request can explain."""
    hidden = set(_hidden(attempts))
    for each in attempts:
        known = replace(each, outcome=Outcome.FAILED, result=None) if each in hidden else each
        if (operation := known.operation()) is not None:
            yield operation


def unjudged_keys(attempts: Collection[Attempt]) -> list[str]:
    """Return the keys of which a reply is left out of the check, or which such a request has named as its `key`."""
    named = {each.request.key for each in _unmodelled(attempts)} - {""}
    return sorted(named | {each.request.key for each in _hidden(attempts)})


def _unmodelled(attempts: Collection[Attempt]) -> list[Attempt]:
    return [each for each in attempts if each.request.fields is not None and not each.is_ruled_out]


def _hidden(attempts: Collection[Attempt]) -> Iterator[Attempt]:
    modelled = [each for each in attempts if each.request.fields is None]
    for cause in _unmodelled(attempts):
        named = set(_strings(cause.request.fields))
        for each in modelled:
            request = each.request
            reads = request.kind == "get" or request.expected is not None
            is_later = each.outcome is Outcome.OK and (each.answered_at or 0.0) >= cause.sent_at
            if reads and is_later and (request.key in named or not cause.request.key):
                yield each


def _strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | dict):
        for each in (*value, *value.values()) if isinstance(value, dict) else value:
            yield from _strings(each)
