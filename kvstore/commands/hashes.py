"""Hash commands. `HSCAN` is handled in `scan.py`, and `HRANDFIELD` in `random_members.py`."""

from collections.abc import Mapping
from typing import Final

from actors.runtime.interruptible import interruptible
from kvstore.commands import random_members, scan
from kvstore.execution import collections, field_expiry, long_double
from kvstore.execution.collections import CollectionHandle
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer, wrong_arity
from kvstore.execution.key_specs import DELETE, INSERT, INSPECT, READ, READ_UPDATE, UPDATE
from kvstore.execution.notifications import emits
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from kvstore.keyspace.records import HASH
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.replies import OK
from protocol.resp.text import INTEGER_MAX, INTEGER_MIN, ascii_lower, integer


def hset(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSET key field value [field value ...]: reply with the number of new fields. HMSET replies `OK` instead."""
    name, key, *words = arguments
    if len(words) % 2:
        raise wrong_arity(ascii_lower(name))
    new = dict(zip(interruptible(words[::2]), words[1::2], strict=True))
    collection = collections.for_update(context, key, HASH, new)
    added = collection.members.get_all(new).count(None)
    return OK if ascii_lower(name) == "hmset" else replies.integer(added), overwrite(collection, new)


def hsetnx(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSETNX key field value."""
    _, key, field, text = arguments
    collection = collections.for_update(context, key, HASH, (field,))
    if collection.members.get(field) is not None:
        return ":0\r\n", UNCHANGED
    return ":1\r\n", collection.change({field: text})


def hget(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HGET key field."""
    _, key, field = arguments
    return replies.bulk_or_null(_get(context, key, field), context.protocol), UNCHANGED


def hmget(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HMGET key field [field ...]."""
    fields, null = arguments[2:], replies.null(context.protocol)
    texts = collections.for_read(context, arguments[1], HASH, fields).get_all(fields)
    return replies.bounded_array(null if text is None else replies.bulk(text) for text in texts), UNCHANGED


def hgetall(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HGETALL key."""
    collection = collections.for_read(context, arguments[1], HASH)
    return replies.bounded_mapping(collection.items(), context.protocol), UNCHANGED


def hkeys(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HKEYS key."""
    return replies.bounded_array(map(replies.bulk, collections.for_read(context, arguments[1], HASH))), UNCHANGED


def hvals(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HVALS key: the values, in the same order as the fields of HKEYS."""
    collection = collections.for_read(context, arguments[1], HASH)
    return replies.bounded_array(replies.bulk(text) for _, text in collection.items()), UNCHANGED


def hdel(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HDEL key field [field ...]."""
    _, key, *fields = arguments
    collection = collections.for_update(context, key, HASH, fields)
    removed = {field: None for field in fields if collection.members.get(field) is not None}
    return replies.integer(len(removed)), overwrite(collection, removed) if removed else UNCHANGED


def hexists(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HEXISTS key field."""
    _, key, field = arguments
    return replies.integer(int(_get(context, key, field) is not None)), UNCHANGED


def hlen(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HLEN key."""
    return replies.integer(collections.for_read(context, arguments[1], HASH).count), UNCHANGED


def hstrlen(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSTRLEN key field."""
    _, key, field = arguments
    return replies.integer(len(_get(context, key, field) or "")), UNCHANGED


def hincrby(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HINCRBY key field increment."""
    _, key, field, amount = arguments
    increment, collection = parse_integer(amount), collections.for_update(context, key, HASH, (field,))
    text = collection.members.get(field)
    old = 0 if text is None else integer(text)
    if old is None:
        raise CommandError("ERR hash value is not an integer")
    if not INTEGER_MIN <= old + increment <= INTEGER_MAX:
        raise CommandError("ERR increment or decrement would overflow")
    return replies.integer(old + increment), collection.change({field: str(old + increment)})


def hincrbyfloat(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HINCRBYFLOAT key field increment."""
    _, key, field, increment = arguments
    long_double.check_increment(increment)
    collection = collections.for_update(context, key, HASH, (field,))
    text = long_double.add(collection.members.get(field), increment, "ERR hash value is not a float")
    return replies.bulk(text), collection.change({field: text})


def _get(context: ExecutionContext, key: str, field: str) -> str | None:
    return collections.for_update(context, key, HASH, (field,)).members.get(field)


def overwrite(collection: CollectionHandle, fields: Mapping[str, str | None]) -> list[Change]:
    """Return the changes that set or remove (None) these fields, and remove their TTLs."""
    context, changes = collection.context, collection.change(fields)
    if context.overlay.has_field_ttls:
        return field_expiry.with_expiries(context, changes, dict.fromkeys(interruptible(fields)))
    return changes


HASHES: Final = (
    Command("hdel", -3, "write fast", "2.0.0", "Delete hash fields", hdel, DELETE, events=emits("h", "hdel")),
    Command("hexists", 3, "readonly fast", "2.0.0", "Check if a hash field exists", hexists, INSPECT),
    Command("hget", 3, "readonly fast", "2.0.0", "Get the value of a hash field", hget, READ),
    Command("hgetall", 2, "readonly", "2.0.0", "Get all fields and values of a hash", hgetall, READ),
    Command("hincrby", 4, "write denyoom fast", "2.0.0", "Increment a hash field by an integer", hincrby, READ_UPDATE,
            events=emits("h", "hincrby")),
    Command("hincrbyfloat", 4, "write denyoom fast", "2.6.0", "Increment a hash field by a float", hincrbyfloat,
            READ_UPDATE, events=emits("h", "hincrbyfloat")),
    Command("hkeys", 2, "readonly", "2.0.0", "Get all field names of a hash", hkeys, READ),
    Command("hlen", 2, "readonly fast", "2.0.0", "Count the fields of a hash", hlen, INSPECT),
    Command("hmget", -3, "readonly fast", "2.0.0", "Get the values of several hash fields", hmget, READ),
    Command("hmset", -4, "write denyoom fast", "2.0.0", "Set hash fields and reply OK", hset, UPDATE,
            events=emits("h", "hset")),
    Command("hrandfield", -2, "readonly", "6.2.0", "Get random fields of a hash", random_members.hrandfield, READ),
    Command("hscan", -3, "readonly", "2.8.0", "Iterate over the fields of a hash", scan.hscan, READ),
    Command("hset", -4, "write denyoom fast", "2.0.0", "Set hash fields", hset, UPDATE, events=emits("h", "hset")),
    Command("hsetnx", 4, "write denyoom fast", "2.0.0", "Set a hash field if it does not exist", hsetnx, INSERT,
            events=emits("h", "hset")),
    Command("hstrlen", 3, "readonly fast", "3.2.0", "Get the length of a hash field's value", hstrlen, INSPECT),
    Command("hvals", 2, "readonly", "2.0.0", "Get all values of a hash", hvals, READ),
)  # fmt: skip
