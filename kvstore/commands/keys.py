"""Commands on keys of any type (`DEL`, `RENAME`, `COPY`, ...) and on whole databases (`DBSIZE`, `FLUSHDB`, ...)."""

from collections.abc import Callable, Mapping
from typing import Final

from kvstore.commands import expire, scan
from kvstore.execution import collections, errors
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.glob import matcher
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import DATABASES, HASH, LIST, SET, SORTED_SET, STRING, Value
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import ascii_lower, integer
from messages.snapshot import Change


def delete(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DEL key [key ...], and UNLINK."""
    there = [key for key in dict.fromkeys(arguments[1:]) if state.has(key)]
    return replies.integer(len(there)), [state.remove(key) for key in there]


def exists(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """EXISTS key [key ...]; a key that is named twice counts twice."""
    return replies.integer(sum(map(state.has, arguments[1:]))), UNCHANGED


def type_(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """TYPE key."""
    return replies.simple(state.type_of(arguments[1]) or "none"), UNCHANGED


def keys(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """KEYS pattern."""
    matches = matcher(arguments[1])
    return errors.array(replies.bulk(key) for key, _ in state.all_keys() if matches(key)), UNCHANGED


_SHORT = 44
"""Maximum length in bytes of a string that Redis encodes as `embstr`."""
_FEW = 512
_FEW_SORTED = 128
_LISTED_MAX = 64
"""Redis' limits for compact encodings: members of a hash or integer set, members of a sorted set, bytes per item."""


def rename(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """RENAME key newkey."""
    _, key, new = arguments
    return OK, _moved(state, _there(state, key), key, new)


def renamenx(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """RENAMENX key newkey."""
    _, key, new = arguments
    value = _there(state, key)
    return (":0\r\n", UNCHANGED) if state.has(new) else (":1\r\n", _moved(state, value, key, new))


def _there(state: ExecutionContext, key: str) -> Value:
    value = state.value(key)
    if value is None:
        raise CommandError("ERR no such key")
    return value


def _moved(state: ExecutionContext, value: Value, key: str, new: str) -> tuple[Change, ...]:
    if key == new:
        return UNCHANGED
    return state.remove(key), state.keep(new, value, expires_at_ms=value.expires_at_ms)


def copy(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """COPY source destination [DB destination-db] [REPLACE]."""
    _, key, new, *rest = arguments
    db, replace = _copy_options(state, rest)
    if key == new and db == state.db:
        raise CommandError("ERR source and destination objects are the same")
    value = state.value(key)
    there = state.collection(value.data) if value is not None and value.type != STRING else None
    state.use(db, state.protocol)
    if value is None or (state.has(new) and not replace):
        return ":0\r\n", UNCHANGED
    if there is None:
        return ":1\r\n", (state.keep(new, value, expires_at_ms=value.expires_at_ms),)
    return ":1\r\n", collections.replace(state, new, value.type, dict(there.items()), value.expires_at_ms)


def _copy_options(state: ExecutionContext, options: list[str]) -> tuple[int, bool]:
    db, replace = state.db, False
    while options:
        match ascii_lower(options[0]):
            case "replace":
                replace = True
                options = options[1:]
            case "db" if len(options) > 1:
                db = parse_integer(options[1])
                if not 0 <= db < DATABASES:
                    raise CommandError("ERR DB index is out of range")
                options = options[2:]
            case _:
                raise CommandError(SYNTAX)
    return db, replace


def randomkey(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """RANDOMKEY: a random key of the selected database, or null if it is empty."""
    return replies.bulk_or_null(state.random_key(), state.protocol), UNCHANGED


def encoding(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """OBJECT ENCODING key: the encoding that Redis would report if the value had just been set."""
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


def _is_list(there: CollectionView, count: int = _FEW) -> bool:
    return there.count <= count and all(len(max(item, key=len)) <= _LISTED_MAX for item in there.items())


def _are_integers(there: CollectionView) -> bool:
    return there.count <= _FEW and all(integer(member) is not None for member in there)


_KEPT: Final[Mapping[str, tuple[str, Callable[[CollectionView], bool], str]]] = {
    HASH: ("listpack", _is_list, "hashtable"),
    SET: ("intset", _are_integers, "hashtable"),
    SORTED_SET: ("listpack", lambda there: _is_list(there, _FEW_SORTED), "skiplist"),
    LIST: ("quicklist", lambda _: True, ""),
}
"""For each collection type: Redis' compact encoding, the test for using it, and the general encoding."""


def dbsize(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """DBSIZE: the number of keys in the selected database."""
    return replies.integer(state.count()), UNCHANGED


def flushdb(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FLUSHDB [ASYNC | SYNC]; both modes free the keys in the background."""
    _check_mode(arguments)
    return OK, state.empty(state.db)


def flushall(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FLUSHALL [ASYNC | SYNC]."""
    _check_mode(arguments)
    return OK, [change for db in range(DATABASES) for change in state.empty(db)]


def _check_mode(arguments: tuple[str, ...]) -> None:
    if len(arguments) > 2 or not {ascii_lower(mode) for mode in arguments[1:]} <= {"async", "sync"}:
        raise CommandError(SYNTAX)


def time(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """TIME: the leader's time as Unix seconds and microseconds, with millisecond resolution."""
    seconds, milliseconds = divmod(state.now_ms, 1000)
    return replies.array([replies.bulk(str(seconds)), replies.bulk(str(milliseconds * 1000))]), UNCHANGED


_READ: Final = (KeySpec("RO access"),)
_LOOK: Final = (KeySpec("RO"),)
_SECOND: Final = (KeySpec("RO", first=2),)
_LOOK_ALL: Final = (KeySpec("RO", last=-1),)
_DELETE_ALL: Final = (KeySpec("RM delete", last=-1),)
_END: Final = (KeySpec("RW update"),)
_MOVE: Final = (KeySpec("RW access delete"), KeySpec("OW update", first=2))
_MOVE_TO_NEW: Final = (KeySpec("RW access delete"), KeySpec("OW insert", first=2))
_FLUSH: Final = "keyspace dangerous"
_COPY: Final = (KeySpec("RO access"), KeySpec("OW update", first=2))

_OBJECT: Final = (Command("object|encoding", 3, "readonly", "2.2.3", "How Redis would keep it", encoding, _SECOND),)

KEYS: Final = (
    Command("copy", -3, "write denyoom", "6.2.0", "Put the same under another key", copy, _COPY),
    Command("del", -2, "write", "1.0.0", "Remove keys", delete, _DELETE_ALL),
    Command("exists", -2, "readonly fast", "1.0.0", "How many of these keys there are", exists, _LOOK_ALL),
    Command("expire", -3, "write fast", "1.0.0", "End a key in so many seconds", expire.expire, _END),
    Command("expireat", -3, "write fast", "1.2.0", "End a key at that second since 1970", expire.expire, _END),
    Command("expiretime", 2, "readonly fast", "7.0.0", "The second at which a key ends", expire.expiretime, _READ),
    Command("keys", 2, "readonly", "1.0.0", "All keys that match a pattern", keys, categories="dangerous"),
    Command("object", -2, "", "2.2.3", "What concerns the inside of a server", subcommands=_OBJECT),
    Command("persist", 2, "write fast", "2.2.0", "Let a key stay for good", expire.persist, _END),
    Command("pexpire", -3, "write fast", "2.6.0", "End a key in so many milliseconds", expire.expire, _END),
    Command("pexpireat", -3, "write fast", "2.6.0", "End a key at that millisecond", expire.expire, _END),
    Command("pexpiretime", 2, "readonly fast", "7.0.0", "When it ends, in milliseconds", expire.pexpiretime, _READ),
    Command("pttl", 2, "readonly fast", "2.6.0", "In how many milliseconds a key ends", expire.pttl, _READ),
    Command("randomkey", 1, "readonly", "1.0.0", "One of all keys", randomkey),
    Command("rename", 3, "write", "1.0.0", "Give a key another name", rename, _MOVE),
    Command(
        "renamenx",
        3,
        "write fast",
        "1.0.0",
        "The same, if there is no such key",
        renamenx,
        _MOVE_TO_NEW,
    ),
    Command("scan", -2, "readonly", "2.8.0", "Go through the keys, some at a time", scan.scan),
    Command("touch", -2, "readonly fast", "3.2.1", "EXISTS, by another name", exists, _LOOK_ALL),
    Command("ttl", 2, "readonly fast", "1.0.0", "In how many seconds a key ends", expire.ttl, _READ),
    Command("type", 2, "readonly fast", "1.0.0", "What is under a key", type_, _LOOK),
    Command("unlink", -2, "write fast", "4.0.0", "Remove keys, like DEL", delete, _DELETE_ALL),
)

DATABASE_COMMANDS: Final = (
    Command(
        "dbsize",
        1,
        "readonly fast",
        "1.0.0",
        "How many keys there are",
        dbsize,
        categories="keyspace",
    ),
    Command("flushall", -1, "write", "1.0.0", "Remove all keys", flushall, categories=_FLUSH),
    Command(
        "flushdb",
        -1,
        "write",
        "1.0.0",
        "Remove all keys of a database",
        flushdb,
        categories=_FLUSH,
    ),
    Command("time", 1, "loading stale fast", "2.6.0", "What time it is for the leader", time),
)
