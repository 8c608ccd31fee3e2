"""Hash commands. `HSCAN` is handled in `scan.py`, and `HRANDFIELD` in `random_members.py`."""

from collections.abc import Iterable
from typing import Final

from kvstore.commands import random_members, scan
from kvstore.execution import collections, errors, long_double
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer, wrong_arity
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.records import HASH
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import INTEGER_MAX, INTEGER_MIN, ascii_lower, integer


def hset(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSET key field value [field value ...]: reply with the number of new fields. HMSET replies `OK` instead."""
    name, key, *words = arguments
    if len(words) % 2:
        raise wrong_arity(ascii_lower(name))
    there, new = collections.look(state, key, HASH), dict(zip(words[::2], words[1::2], strict=True))
    added = sum(there.members.get(field) is None for field in new)
    return OK if ascii_lower(name) == "hmset" else replies.integer(added), there.change(new)


def hsetnx(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSETNX key field value."""
    _, key, field, text = arguments
    there = collections.look(state, key, HASH)
    if there.members.get(field) is not None:
        return ":0\r\n", UNCHANGED
    return ":1\r\n", there.change({field: text})


def hget(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HGET key field."""
    _, key, field = arguments
    return replies.bulk_or_null(collections.under(state, key, HASH).get(field), state.protocol), UNCHANGED


def hmget(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HMGET key field [field ...]."""
    _, key, *fields = arguments
    there = collections.under(state, key, HASH)
    return errors.array(replies.bulk_or_null(there.get(field), state.protocol) for field in fields), UNCHANGED


def hgetall(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HGETALL key."""
    there = collections.under(state, arguments[1], HASH)
    parts = errors.bounded(_each(there.items()))
    return replies.mapping(list(zip(parts[::2], parts[1::2], strict=True)), state.protocol), UNCHANGED


def _each(pairs: Iterable[tuple[str, str]]) -> Iterable[str]:
    return (replies.bulk(word) for pair in pairs for word in pair)


def hkeys(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HKEYS key."""
    return errors.array(map(replies.bulk, collections.under(state, arguments[1], HASH))), UNCHANGED


def hvals(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HVALS key: the values, in the same order as the fields of HKEYS."""
    there = collections.under(state, arguments[1], HASH)
    return errors.array(replies.bulk(text) for _, text in there.items()), UNCHANGED


def hdel(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HDEL key field [field ...]."""
    _, key, *fields = arguments
    return collections.without(state, key, HASH, fields)


def hexists(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HEXISTS key field."""
    _, key, field = arguments
    return replies.integer(int(collections.under(state, key, HASH).get(field) is not None)), UNCHANGED


def hlen(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HLEN key."""
    return replies.integer(collections.under(state, arguments[1], HASH).count), UNCHANGED


def hstrlen(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSTRLEN key field."""
    _, key, field = arguments
    return replies.integer(len(collections.under(state, key, HASH).get(field) or "")), UNCHANGED


def hincrby(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HINCRBY key field increment."""
    _, key, field, amount = arguments
    increment, there = parse_integer(amount), collections.look(state, key, HASH)
    text = there.members.get(field)
    old = 0 if text is None else integer(text)
    if old is None:
        raise CommandError("ERR hash value is not an integer")
    if not INTEGER_MIN <= old + increment <= INTEGER_MAX:
        raise CommandError("ERR increment or decrement would overflow")
    return replies.integer(old + increment), there.change({field: str(old + increment)})


def hincrbyfloat(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HINCRBYFLOAT key field increment."""
    _, key, field, increment = arguments
    long_double.check(increment)
    there = collections.look(state, key, HASH)
    text = long_double.added(there.members.get(field), increment, "ERR hash value is not a float")
    return replies.bulk(text), there.change({field: text})


_READ: Final = (KeySpec("RO access"),)
_LOOK: Final = (KeySpec("RO"),)
_PUT: Final = (KeySpec("RW update"),)
_ADD: Final = (KeySpec("RW insert"),)
_CHANGE: Final = (KeySpec("RW access update"),)
_DELETE: Final = (KeySpec("RW delete"),)

HASHES: Final = (
    Command("hdel", -3, "write fast", "2.0.0", "Remove fields", hdel, _DELETE),
    Command("hexists", 3, "readonly fast", "2.0.0", "Whether there is such a field", hexists, _LOOK),
    Command("hget", 3, "readonly fast", "2.0.0", "What a field holds", hget, _READ),
    Command("hgetall", 2, "readonly", "2.0.0", "All fields, and what they hold", hgetall, _READ),
    Command("hincrby", 4, "write denyoom fast", "2.0.0", "Add to an integer in a field", hincrby, _CHANGE),
    Command("hincrbyfloat", 4, "write denyoom fast", "2.6.0", "Add to a number in it", hincrbyfloat, _CHANGE),
    Command("hkeys", 2, "readonly", "2.0.0", "The names of all fields", hkeys, _READ),
    Command("hlen", 2, "readonly fast", "2.0.0", "How many fields there are", hlen, _LOOK),
    Command("hmget", -3, "readonly fast", "2.0.0", "What several fields hold", hmget, _READ),
    Command("hmset", -4, "write denyoom fast", "2.0.0", "HSET that answers OK", hset, _PUT),
    Command("hrandfield", -2, "readonly", "6.2.0", "Some of the fields, by chance", random_members.hrandfield, _READ),
    Command("hscan", -3, "readonly", "2.8.0", "Go through the fields, some at a time", scan.hscan, _READ),
    Command("hset", -4, "write denyoom fast", "2.0.0", "Put texts into fields", hset, _PUT),
    Command("hsetnx", 4, "write denyoom fast", "2.0.0", "The same, if there is no such field", hsetnx, _ADD),
    Command("hstrlen", 3, "readonly fast", "3.2.0", "How long the text in a field is", hstrlen, _LOOK),
    Command("hvals", 2, "readonly", "2.0.0", "What all fields hold", hvals, _READ),
)
