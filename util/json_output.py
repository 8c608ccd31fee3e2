"""JSON output of commands, which may contain file names that are not valid UTF-8."""

import json

import msgspec


def to_json(value: object, *, indent: int | None = None) -> bytes:
    """Encode as UTF-8 JSON; an undecodable byte of a file name becomes a surrogate escape (`\\udce9`), as in Python."""
    try:
        encoded = msgspec.json.encode(value)
    except UnicodeEncodeError:
        return json.dumps(msgspec.to_builtins(value), indent=indent).encode()
    return encoded if indent is None else msgspec.json.format(encoded, indent=indent)
