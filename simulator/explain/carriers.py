"""Recognition of the messages that carry a client's write, in any JSON format."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

import msgspec

from simulator.explain.trace import Attempt, Trace
from trail.network.events import DatagramSent

_VALUES_TRIED: Final = 20
_DISTINCT_LENGTH: Final = 16
"""Minimum length of a text that also counts as part of a longer string. A typed `1` is part of every message."""
_ENVELOPE: Final = frozenset({"src", "dst", "leader", "type"})


def values_are_visible(trace: Trace) -> bool:
    """Return True if written values appear verbatim in messages between replicas, or if there are none of either."""
    values = [each.value for each in trace.attempts.values() if each.type == "put" and each.value][:_VALUES_TRIED]
    return not (trace.datagrams and values) or any(next(_containing(trace, each), None) for each in values)


def carriers_of(trace: Trace, write: Attempt) -> set[int] | None:
    """Return the numbers of the datagrams that carry a write; None if neither its value nor its MID identifies them."""
    with_value = list(_containing(trace, write.value))
    numbers = {each.number for each in with_value}
    if _is_unique(trace, write) and all(each.at >= write.transmissions[0].at for each in with_value):
        return numbers if numbers or _is_absent(trace, write.value) else None
    return numbers.intersection(each.number for each in _containing(trace, write.mid)) or None


def _is_absent(trace: Trace, value: str) -> bool:
    """Return True if messages would show the value, and none has it as a word of a string, as in `"put x 1"`."""
    word = re.compile(rf"(?<!\w){re.escape(value)}(?!\w)")
    strings = (each for sent in _candidates(trace, value) for each in _strings(sent.message))
    return values_are_visible(trace) and not any(map(word.search, strings))


def _is_unique(trace: Trace, write: Attempt) -> bool:
    """Return True if the value cannot stand for anything else in a message, such as a key or another write."""
    texts = {"", "FFFF", *trace.replicas}
    for each in trace.attempts.values():
        texts |= {each.client, each.type, each.key, "" if each.first == write.first else each.value}
    return not any(_matches(write.value, text) for text in texts)


def _matches(text: str, string: str) -> bool:
    return text in string if len(text) >= _DISTINCT_LENGTH else text == string


def _containing(trace: Trace, text: str) -> Iterator[DatagramSent]:
    return (sent for sent in _candidates(trace, text) if any(_matches(text, each) for each in _strings(sent.message)))


def _candidates(trace: Trace, text: str) -> Iterator[DatagramSent]:
    never_escaped = max(re.split(rb"\W", text.encode()), key=len)
    return (sent for sent in trace.datagrams.values() if never_escaped in bytes(sent.message))


def _strings(message: msgspec.Raw) -> Iterator[str]:
    """Yield the string values of a message at any depth, except those that every message has."""
    with suppress(msgspec.DecodeError, ValueError, RecursionError):
        fields = msgspec.json.decode(message, type=dict[str, object])
        values = [value for name, value in fields.items() if name not in _ENVELOPE]
        while values:
            value = values.pop()
            if isinstance(value, str):
                yield value
            elif isinstance(value, dict | list):
                values += value.values() if isinstance(value, dict) else value
