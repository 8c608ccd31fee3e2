"""Commands that give what is under a key another name, or pick a name."""

from collections.abc import Callable, Mapping
from typing import Final

from kvstore.execution import collections
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, whole
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import Collection
from kvstore.keyspace.records import DATABASES, HASH, LIST, SET, SORTED_SET, STRING, Value
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import folded, integer
from messages.snapshot import Change

_SHORT = 44
"""Redis keeps strings up to this length together with what it knows of them."""
_FEW = 512
_FEW_SORTED = 128
_LISTED_MAX = 64
"""Hashes of so many fields, and so long texts, are lists to it; and sets of so many integers are kept in order."""


def rename(state: State, arguments: tuple[str, ...]) -> Outcome:
    """RENAME key newkey."""
    _, key, new = arguments
    return OK, _moved(state, _there(state, key), key, new)


def renamenx(state: State, arguments: tuple[str, ...]) -> Outcome:
    """RENAMENX key newkey."""
    _, key, new = arguments
    value = _there(state, key)
    return (":0\r\n", UNCHANGED) if state.has(new) else (":1\r\n", _moved(state, value, key, new))


def _there(state: State, key: str) -> Value:
    value = state.value(key)
    if value is None:
        raise Refusal("ERR no such key")
    return value


def _moved(state: State, value: Value, key: str, new: str) -> tuple[Change, ...]:
    if key == new:
        return UNCHANGED
    return state.remove(key), state.keep(new, value, deadline_ms=value.deadline_ms)


def copy(state: State, arguments: tuple[str, ...]) -> Outcome:
    """COPY source destination [DB destination-db] [REPLACE]."""
    _, key, new, *rest = arguments
    db, replace = _copy_options(state, rest)
    if key == new and db == state.db:
        raise Refusal("ERR source and destination objects are the same")
    value = state.value(key)
    there = state.collection(value.data) if value is not None and value.type != STRING else None
    state.use(db, state.protocol)
    if value is None or (state.has(new) and not replace):
        return ":0\r\n", UNCHANGED
    if there is None:
        return ":1\r\n", (state.keep(new, value, deadline_ms=value.deadline_ms),)
    return ":1\r\n", collections.replace(state, new, value.type, dict(there.items()), value.deadline_ms)


def _copy_options(state: State, options: list[str]) -> tuple[int, bool]:
    db, replace = state.db, False
    while options:
        match folded(options[0]):
            case "replace":
                replace = True
                options = options[1:]
            case "db" if len(options) > 1:
                db = whole(options[1])
                if not 0 <= db < DATABASES:
                    raise Refusal("ERR DB index is out of range")
                options = options[2:]
            case _:
                raise Refusal(SYNTAX)
    return db, replace


def randomkey(state: State, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - as all commands
    """RANDOMKEY."""
    return replies.bulk_or_null(state.any_key(), state.protocol), UNCHANGED


def encoding(state: State, arguments: tuple[str, ...]) -> Outcome:
    """OBJECT ENCODING key: what Redis would say of a value that was just set."""
    value = state.value(arguments[2])
    if value is None:
        return replies.null(state.protocol), UNCHANGED
    if value.type == STRING:
        return replies.bulk(_encoding_of_text(value.data)), UNCHANGED
    small, is_small, large = _KEPT[value.type]
    return replies.bulk(small if is_small(state.collection(value.data)) else large), UNCHANGED


def _encoding_of_text(text: str) -> str:
    if integer(text) is not None:
        return "int"
    return "embstr" if len(text) <= _SHORT else "raw"


def _is_list(there: Collection, count: int = _FEW) -> bool:
    return there.count <= count and all(len(max(item, key=len)) <= _LISTED_MAX for item in there.items())


def _are_integers(there: Collection) -> bool:
    return there.count <= _FEW and all(integer(member) is not None for member in there)


_KEPT: Final[Mapping[str, tuple[str, Callable[[Collection], bool], str]]] = {
    HASH: ("listpack", _is_list, "hashtable"),
    SET: ("intset", _are_integers, "hashtable"),
    SORTED_SET: ("listpack", lambda there: _is_list(there, _FEW_SORTED), "skiplist"),
    LIST: ("quicklist", lambda _: True, ""),
}
"""How Redis keeps what is small, what it takes for that, and how it keeps all else."""
