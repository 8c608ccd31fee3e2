"""Copies of records without passwords and their hashes, for output that is less private than the trail's files."""

import re
from collections.abc import Mapping
from typing import Final

import msgspec

from trail.records import Event, Payloads
from trail.values import encodable
from util.secret_values import MASK, SECRET_KEY, masked

_SECRET_TEXT: Final = re.compile(
    r"[0-9a-fA-F]{64,}|(?<=ACL SETUSER modifier ').*|(?<=with args beginning with: ).*", re.DOTALL
)
"""A SHA-256 hash, or the arguments that an error reply quotes from `ACL SETUSER` or from a misspelled command."""

_SECRET_FIELD: Final = re.compile(rf"password|{re.escape(SECRET_KEY)}", re.IGNORECASE)

_BEFORE_PASSWORDS: Final = frozenset({"auth", "auth2", "setuser", "requirepass", "masterauth"})
"""The words of Redis commands after which any argument may be a password."""

_WORD_LENGTH_MAX: Final = max(map(len, _BEFORE_PASSWORDS))


def masked_copy(record: Event) -> dict[str, object]:
    """Return a deep copy of a record as plain data, with a mask in place of each password and hash.

    Bytes from the network are replaced by their length, because a password can be split across them at any point.
    """
    return {name: MASK if _SECRET_FIELD.search(name) else _copy(value) for name, value in record.items()}


def _copy(value: object) -> object:
    try:
        return _masked(msgspec.to_builtins(value, builtin_types=(bytes, bytearray, memoryview), enc_hook=_encodable))
    except Exception:  # noqa: BLE001 # its text is not shown, because that could not be masked reliably
        return f"<{type(value).__name__}>"


def _encodable(value: object) -> object:
    return {"payloads": value.payloads, "at": value.at} if isinstance(value, Payloads) else encodable(value)


def _masked(value: object) -> object:
    match value:
        case str():
            return _SECRET_TEXT.sub(MASK, masked(value))
        case bytes() | bytearray() | memoryview():
            return f"<{len(value)} bytes>"
        case Mapping():
            return {_masked(key): MASK if _SECRET_FIELD.search(str(key)) else _masked(v) for key, v in value.items()}
        case list() | tuple():
            public = next((at + 1 for at, each in enumerate(value) if _precedes_passwords(each)), len(value))
            return [*map(_masked, value[:public]), *[MASK] * (len(value) - public)]
        case _:
            return value


def _precedes_passwords(word: object) -> bool:
    return isinstance(word, str) and len(word) <= _WORD_LENGTH_MAX and word.lower() in _BEFORE_PASSWORDS
