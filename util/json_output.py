"""JSON for programs that read what a command has to say, whatever the files are called."""

import json

import msgspec


def to_json(value: object, *, indent: int | None = None) -> bytes:
    """The value as JSON in UTF-8; a byte of a file name that is no UTF-8 is an escape (`\\udce9`), as in Python."""
    try:
        encoded = msgspec.json.encode(value)
    except UnicodeEncodeError:
        return json.dumps(msgspec.to_builtins(value), indent=indent).encode()
    return encoded if indent is None else msgspec.json.format(encoded, indent=indent)
