"""Commands on keys of any type (`DEL`, `RENAME`, `COPY`, ...) and on whole databases (`DBSIZE`, `FLUSHDB`, ...)."""

from collections.abc import Callable, Mapping
from typing import Final

from kvstore.commands import scan
from kvstore.execution import collections, errors
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.glob import matcher
from kvstore.execution.key_specs import INSPECT, INSPECT_ALL
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import DATABASES, HASH, LIST, SET, SORTED_SET, STREAM, STRING, Value
from kvstore.keyspace.work import interruptible
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import ascii_lower, integer
from messages.snapshot import Change

_EMBSTR_BYTES_MAX = 44
"""Maximum length in bytes of a string that Redis encodes as `embstr`."""
_COMPACT_MEMBERS_MAX = 512
_COMPACT_SORTED_MEMBERS_MAX = 128
_COMPACT_ITEM_BYTES_MAX = 64
"""Redis' limits for compact encodings: members of a hash or integer set, members of a sorted set, bytes per item."""


def delete(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DEL key [key ...], and UNLINK."""
    existing = [key for key in dict.fromkeys(interruptible(arguments[1:])) if context.has(key)]
    return replies.integer(len(existing)), [context.remove(key) for key in existing]


def exists(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """EXISTS key [key ...]; a key that is named twice counts twice."""
    return replies.integer(sum(map(context.has, arguments[1:]))), UNCHANGED


def type_(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """TYPE key."""
    return replies.simple(context.type_of(arguments[1]) or "none"), UNCHANGED


def keys(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """KEYS pattern."""
    matches = matcher(arguments[1])
    return errors.array(replies.bulk(key) for key, _ in context.all_keys() if matches(key)), UNCHANGED


def rename(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """RENAME key newkey."""
    _, key, new = arguments
    return OK, _rename_changes(context, _existing_value(context, key), key, new)


def renamenx(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """RENAMENX key newkey."""
    _, key, new = arguments
    value = _existing_value(context, key)
    return (":0\r\n", UNCHANGED) if context.has(new) else (":1\r\n", _rename_changes(context, value, key, new))


def copy(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """COPY source destination [DB destination-db] [REPLACE]."""
    _, key, new, *rest = arguments
    db, replace = _copy_options(context, rest)
    if key == new and db == context.db:
        raise CommandError("ERR source and destination objects are the same")
    value = context.value(key)
    collection = context.collection(value.data) if value is not None and value.type != STRING else None
    context.use(db, context.protocol)
    if value is None or (context.has(new) and not replace):
        return ":0\r\n", UNCHANGED
    if collection is None:
        return ":1\r\n", (context.put_value(new, value, expires_at_ms=value.expires_at_ms),)
    return ":1\r\n", collections.replace(context, new, value.type, dict(collection.items()), value.expires_at_ms)


def randomkey(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """RANDOMKEY: a random key of the selected database, or null if it is empty."""
    return replies.bulk_or_null(context.random_key(), context.protocol), UNCHANGED


def object_encoding(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """OBJECT ENCODING key: the encoding that Redis would report if the value had just been set."""
    key = arguments[2]
    value = context.header(key)
    if value is None:
        return replies.null(context.protocol), UNCHANGED
    if value.type == STRING:
        text, offset = context.string_in_place(key)
        return replies.bulk(_string_encoding(text[offset : offset + _EMBSTR_BYTES_MAX + 1])), UNCHANGED
    small, is_small, large = _ENCODINGS[value.type]
    return replies.bulk(small if is_small(collections.for_read(context, key, value.type)) else large), UNCHANGED


def dbsize(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """DBSIZE: the number of keys in the selected database."""
    return replies.integer(context.count()), UNCHANGED


def flushdb(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FLUSHDB [ASYNC | SYNC]; both modes free the keys in the background."""
    _check_flush_mode(arguments)
    return OK, context.flush_db(context.db)


def flushall(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FLUSHALL [ASYNC | SYNC]."""
    _check_flush_mode(arguments)
    return OK, [change for db in range(DATABASES) for change in context.flush_db(db)]


def time(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """TIME: the leader's time as Unix seconds and microseconds, with millisecond resolution."""
    seconds, milliseconds = divmod(context.now_ms, 1000)
    return replies.array([replies.bulk(str(seconds)), replies.bulk(str(milliseconds * 1000))]), UNCHANGED


def _existing_value(context: ExecutionContext, key: str) -> Value:
    value = context.value(key)
    if value is None:
        raise CommandError("ERR no such key")
    return value


def _rename_changes(context: ExecutionContext, value: Value, key: str, new: str) -> tuple[Change, ...]:
    if key == new:
        return UNCHANGED
    return context.remove(key), context.put_value(new, value, expires_at_ms=value.expires_at_ms)


def _copy_options(context: ExecutionContext, options: list[str]) -> tuple[int, bool]:
    db, replace = context.db, False
    words = iter(options)
    for word in words:
        match ascii_lower(word):
            case "replace":
                replace = True
            case "db" if (number := next(words, None)) is not None:
                db = parse_integer(number)
                if not 0 <= db < DATABASES:
                    raise CommandError("ERR DB index is out of range")
            case _:
                raise CommandError(SYNTAX)
    return db, replace


def _string_encoding(text: str) -> str:
    if integer(text) is not None:
        return "int"
    return "embstr" if len(text) <= _EMBSTR_BYTES_MAX else "raw"


def _fits_listpack(collection: CollectionView, count: int = _COMPACT_MEMBERS_MAX) -> bool:
    return collection.count <= count and all(
        len(max(item, key=len)) <= _COMPACT_ITEM_BYTES_MAX for item in collection.items()
    )


def _fits_intset(collection: CollectionView) -> bool:
    return collection.count <= _COMPACT_MEMBERS_MAX and all(integer(member) is not None for member in collection)


def _check_flush_mode(arguments: tuple[str, ...]) -> None:
    if len(arguments) > 2 or not {ascii_lower(mode) for mode in arguments[1:]} <= {"async", "sync"}:
        raise CommandError(SYNTAX)


_ENCODINGS: Final[Mapping[str, tuple[str, Callable[[CollectionView], bool], str]]] = {
    HASH: ("listpack", _fits_listpack, "hashtable"),
    SET: ("intset", _fits_intset, "hashtable"),
    SORTED_SET: ("listpack", lambda collection: _fits_listpack(collection, _COMPACT_SORTED_MEMBERS_MAX), "skiplist"),
    LIST: ("quicklist", lambda _: True, ""),
    STREAM: ("stream", lambda _: True, ""),
}
"""For each collection type: Redis' compact encoding, the test for using it, and the general encoding."""

_INSPECT_SECOND: Final = (KeySpec("RO", first=2),)
_DELETE_ALL: Final = (KeySpec("RM delete", last=-1),)
_RENAME: Final = (KeySpec("RW access delete"), KeySpec("OW update", first=2))
_RENAMENX: Final = (KeySpec("RW access delete"), KeySpec("OW insert", first=2))
_FLUSH_CATEGORIES: Final = "keyspace dangerous"
_COPY: Final = (KeySpec("RO access"), KeySpec("OW update", first=2))
_OBJECT: Final = (
    Command(
        "object|encoding",
        3,
        "readonly",
        "2.2.3",
        "Get the encoding that Redis would use for a value",
        object_encoding,
        _INSPECT_SECOND,
    ),
)
KEYS: Final = (
    Command("copy", -3, "write denyoom", "6.2.0", "Copy a value to another key", copy, _COPY),
    Command("del", -2, "write", "1.0.0", "Delete keys", delete, _DELETE_ALL),
    Command("exists", -2, "readonly fast", "1.0.0", "Count the given keys that exist", exists, INSPECT_ALL),
    Command("keys", 2, "readonly", "1.0.0", "List all keys that match a pattern", keys, categories="dangerous"),
    Command("object", -2, "", "2.2.3", "Inspect a value", subcommands=_OBJECT),
    Command("randomkey", 1, "readonly", "1.0.0", "Get a random key", randomkey),
    Command("rename", 3, "write", "1.0.0", "Rename a key", rename, _RENAME),
    Command("renamenx", 3, "write fast", "1.0.0", "Rename a key if the new name is unused", renamenx, _RENAMENX),
    Command("scan", -2, "readonly", "2.8.0", "Iterate over the keys of a database", scan.scan),
    Command("touch", -2, "readonly fast", "3.2.1", "Count the given keys that exist, like EXISTS", exists, INSPECT_ALL),
    Command("type", 2, "readonly fast", "1.0.0", "Get the type of a key's value", type_, INSPECT),
    Command("unlink", -2, "write fast", "4.0.0", "Delete keys, like DEL", delete, _DELETE_ALL),
)
DATABASE_COMMANDS: Final = (
    Command("dbsize", 1, "readonly fast", "1.0.0", "Count the keys of a database", dbsize, categories="keyspace"),
    Command(
        "flushall", -1, "write", "1.0.0", "Delete all keys of all databases", flushall, categories=_FLUSH_CATEGORIES
    ),
    Command("flushdb", -1, "write", "1.0.0", "Delete all keys of a database", flushdb, categories=_FLUSH_CATEGORIES),
    Command("time", 1, "loading stale fast", "2.6.0", "Get the leader's time", time),
)
