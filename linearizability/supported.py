"""The commands that the model `Lifetimes` describes exactly, and the translation of a client library's replies.

The model ignores options that the simulator never sends. A history from elsewhere is validated here first, so that it
gets an error instead of a wrong verdict.
"""

import re
from collections.abc import Hashable, Iterable, Sequence
from typing import Final

from linearizability.expiry import command_keys
from linearizability.observed_values import text
from linearizability.typed_values import TYPED_COMMANDS, keys_of

_FORMS: Final = {
    "GET INCR DECR PERSIST HGETALL HKEYS HVALS HLEN SMEMBERS SCARD LPOP RPOP LLEN ZCARD ZPOPMIN ZPOPMAX": "key",
    "GETSET APPEND HGET HEXISTS SISMEMBER ZSCORE ZRANK": "key word",
    "INCRBY DECRBY EXPIRE PEXPIRE LINDEX": "key integer",
    "DEL EXISTS MGET": "key...",
    "SET": "key word [NX|XX|GET|KEEPTTL|EX integer|PX integer]...",
    "MSET": "key word [key word]...",
    "HSET": "key word word [word word]...",
    "HSETNX": "key word word",
    "HINCRBY": "key word integer",
    "HMGET HDEL SADD SREM LPUSH RPUSH ZREM": "key word...",
    "SMOVE": "key key word",
    "LRANGE LTRIM ZRANGE": "key integer integer",
    "LMOVE": "key key LEFT|RIGHT LEFT|RIGHT",
    "BLPOP BRPOP": "key number",
    "ZADD": "key number word [number word]...",
    "ZINCRBY": "key number word",
}
FORMS: Final = {name.encode(): form for names, form in _FORMS.items() for name in names.split()}
"""The supported arguments of each command."""

_KEYWORDS: Final = frozenset({b"NX", b"XX", b"GET", b"KEEPTTL", b"EX", b"PX", b"LEFT", b"RIGHT"})
_REPLY_OK: Final = frozenset({b"SET", b"MSET", b"LTRIM"})
_ON_ANY_TYPE: Final = frozenset({b"DEL", b"EXISTS", b"EXPIRE", b"PEXPIRE", b"PERSIST"})
_PATTERNS: Final = {
    "key": r"(?:\w+,)",
    "word": r"(?:\w+,)",
    "integer": "integer,",
    "number": "(?:integer,|number,)",
    "LEFT|RIGHT": "(?:LEFT,|RIGHT,)",
    "[": "(?:",
    "]...": ")*",
    "...": "+",
    " ": "",
    "|": "|",
}
"""The regular expression for each token of a form. It matches the kinds of the arguments, each followed by a comma."""

_TOKEN: Final = re.compile("|".join(map(re.escape, _PATTERNS)) + "|[A-Z]+")
_MATCHERS: Final = {
    name: re.compile(_TOKEN.sub(lambda token: _PATTERNS.get(token[0], f"{token[0]},"), form))
    for name, form in FORMS.items()
}


def normalized_command(command: Sequence[object]) -> tuple[bytes, ...]:
    """Encode a command as bytes, with its name and options in upper case; raises ValueError if it is not supported."""
    name, *arguments = (text(repr(each) if isinstance(each, float) else each) for each in command or ("",))
    name = name.upper()
    if name not in FORMS:
        supported = b", ".join(sorted(FORMS)).decode()
        raise ValueError(f"The checker has no model of {name.decode(errors='replace')!r}. It supports {supported}.")
    if name in {b"SET", b"LMOVE"}:
        arguments[2:] = (each.upper() for each in arguments[2:])
    if not _MATCHERS[name].fullmatch("".join(f"{_kind(each)}," for each in arguments)):
        raise ValueError(f"The checker supports only '{name.decode()} {FORMS[name]}', not {tuple(command)!r:.80}.")
    return name, *arguments


def _kind(argument: bytes) -> str:
    if argument in _KEYWORDS:
        return argument.decode()
    if re.fullmatch(rb"-?\d+", argument):
        return "integer"
    return "number" if re.fullmatch(rb"[-+]?(\d*\.?\d+(e[-+]?\d+)?|inf)", argument) else "word"


def normalized_reply(command: Sequence[bytes], reply: object) -> Hashable:
    """Undo a client library's conversions of a reply to bools, dictionaries, sets and lists; raises ValueError."""
    match reply:
        case True if command[0] in _REPLY_OK:
            return b"OK"
        case bool():
            return int(reply)
        case str():
            return text(reply)
        case None | bytes() | int() | float():
            return reply
        case dict():
            return normalized_reply(command, list(reply.items()))
        case list() | tuple() | set() | frozenset():
            return tuple(normalized_reply(command, each) for each in reply)
        case _:
            raise ValueError(f"{reply!r:.80} is not a Redis reply.")


def check_key_types(commands: Iterable[Sequence[bytes]]) -> None:
    """Raise ValueError if a key is used both as a string and as a collection, or one command names keys of both."""
    seen = list(commands)
    collections = {key for command in seen if command[0] in TYPED_COMMANDS for key in keys_of(command)}
    for command in (command for command in seen if command[0] not in TYPED_COMMANDS):
        name, keys = command[0], command_keys(command)
        if (mixed := collections.intersection(keys)) and not (name in _ON_ANY_TYPE and collections.issuperset(keys)):
            raise ValueError(
                f"The checker cannot mix strings and collections, as {name.decode()} does with the key {min(mixed)!r}."
            )
