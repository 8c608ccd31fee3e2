"""Comparison of forwarded transactions without the replies that their node has produced itself.

A node executes commands such as INFO and CLIENT LIST itself. Inside MULTI, their replies travel to the leader with the
other commands. They depend on clocks and sockets, so replay ignores them, as it ignores all replies to clients.
"""

from typing import Final

import msgspec

_FORWARDING: Final = frozenset({"Forwarded", "send"})
"""The message class and the port call with which a gateway forwards requests."""


def differ_only_in_local_replies(kind: str, replayed: bytes | str, recorded: bytes | str) -> bool:
    """Return True if two JSON texts of the message class or port call `kind` are equal apart from those replies."""
    if kind not in _FORWARDING:
        return False
    try:
        first, second = (msgspec.json.encode(_blanked(msgspec.json.decode(each))) for each in (replayed, recorded))
    except msgspec.DecodeError, RecursionError:
        return False
    return first == second


def _blanked(value: object, name: str = "") -> object:
    """Return decoded JSON, the value of the field `name`, with empty strings for the replies in `Transaction.calls`."""
    if isinstance(value, dict):
        return {key: _blanked(each, key) for key, each in value.items()}
    if isinstance(value, list):
        return ["" if name == "calls" and isinstance(each, str) else _blanked(each) for each in value]
    return value
