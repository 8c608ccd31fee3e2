"""String commands: `GET`, `SET` and its variants, counters, and substrings."""

from typing import Final

from kvstore.commands import expire
from kvstore.execution import errors, long_double
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer, wrong_arity
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.records import STRING
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import INTEGER_MAX, INTEGER_MIN
from messages.snapshot import Change


def get(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GET key."""
    text = state.string(arguments[1])
    return replies.null(state.protocol) if text is None else replies.bulk(text), UNCHANGED


def mget(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MGET key [key ...]; a key of another type yields null."""
    found = [state.value(key) for key in arguments[1:]]
    texts = [value.data if value is not None and value.type == STRING else None for value in found]
    return errors.array(replies.bulk_or_null(text, state.protocol) for text in texts), UNCHANGED


def strlen(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """STRLEN key."""
    return replies.integer(len(state.string(arguments[1]) or "")), UNCHANGED


def incr(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """INCR key."""
    return _add(state, arguments[1], 1)


def decr(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DECR key."""
    return _add(state, arguments[1], -1)


def incrby(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """INCRBY key increment."""
    return _add(state, arguments[1], parse_integer(arguments[2]))


def decrby(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DECRBY key decrement."""
    decrement = parse_integer(arguments[2])
    if decrement == INTEGER_MIN:
        raise CommandError("ERR decrement would overflow")
    return _add(state, arguments[1], -decrement)


def _add(state: ExecutionContext, key: str, increment: int) -> Outcome:
    """Add to the integer stored at a key. A missing key counts as 0, and an existing TTL is kept."""
    value = state.string_value(key)
    total = increment if value is None else parse_integer(value.data) + increment
    if not INTEGER_MIN <= total <= INTEGER_MAX:
        raise CommandError("ERR increment or decrement would overflow")
    return f":{total}\r\n", (state.put(key, str(total), expires_at_ms=value and value.expires_at_ms),)


def incrbyfloat(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """INCRBYFLOAT key increment."""
    _, key, increment = arguments
    value = state.string_value(key)
    text = long_double.added(value and value.data, increment, long_double.NOT_A_NUMBER)
    return replies.bulk(text), (state.put(key, text, expires_at_ms=value and value.expires_at_ms),)


_SET_OPTIONS: Final = frozenset({"nx", "xx", "get", "keepttl"})
_GETEX: Final = frozenset({"persist"})


def set_(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SET key value [NX | XX] [GET] [EX seconds | PX milliseconds | EXAT second | PXAT millisecond | KEEPTTL]."""
    if len(arguments) == 3:
        return OK, (state.put(arguments[1], arguments[2]),)
    _, key, text, *rest = arguments
    options = expire.read(tuple(rest), _SET_OPTIONS)
    deadline = expire.deadline(state, options.unit, options.amount, "set") if options.unit else None
    old = state.string_value(key) if "get" in options.words else state.value(key)
    if "keepttl" in options.words and old is not None:
        deadline = old.expires_at_ms
    done = ("nx" if old is not None else "xx") not in options.words
    if "get" in options.words:
        answer = replies.bulk_or_null(old and old.data, state.protocol)
    else:
        answer = OK if done else replies.null(state.protocol)
    return answer, (state.put(key, text, expires_at_ms=deadline),) if done else UNCHANGED


def setnx(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SETNX key value."""
    _, key, text = arguments
    return (":0\r\n", UNCHANGED) if state.has(key) else (":1\r\n", (state.put(key, text),))


def setex(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SETEX key seconds value."""
    _, key, amount, text = arguments
    return OK, (state.put(key, text, expires_at_ms=expire.deadline(state, "ex", amount, "setex")),)


def psetex(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PSETEX key milliseconds value."""
    _, key, amount, text = arguments
    return OK, (state.put(key, text, expires_at_ms=expire.deadline(state, "px", amount, "psetex")),)


def getset(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETSET key value."""
    _, key, text = arguments
    return replies.bulk_or_null(state.string(key), state.protocol), (state.put(key, text),)


def getdel(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETDEL key."""
    text = state.string(arguments[1])
    return replies.bulk_or_null(text, state.protocol), UNCHANGED if text is None else (state.remove(arguments[1]),)


def getex(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETEX key [EX seconds | PX milliseconds | EXAT second | PXAT millisecond | PERSIST]."""
    _, key, *rest = arguments
    options = expire.read(tuple(rest), _GETEX)
    value = state.string_value(key)
    if value is None:
        return replies.null(state.protocol), UNCHANGED
    changes: tuple[Change, ...] = ()
    if options.unit:
        end = expire.deadline(state, options.unit, options.amount, "getex")
        changes = (state.put(key, value.data, expires_at_ms=end),)
    elif "persist" in options.words and value.expires_at_ms is not None:
        changes = (state.put(key, value.data),)
    return replies.bulk(value.data), changes


def mset(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MSET key value [key value ...]."""
    return OK, _pairs(state, arguments, "mset")


def msetnx(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MSETNX key value [key value ...]: set all keys, or none if any of them exists."""
    changes = _pairs(state, arguments, "msetnx")
    return (":0\r\n", UNCHANGED) if any(map(state.has, arguments[1::2])) else (":1\r\n", changes)


def _pairs(state: ExecutionContext, arguments: tuple[str, ...], name: str) -> list[Change]:
    if not len(arguments) % 2:
        raise wrong_arity(name)
    return [state.put(key, text) for key, text in zip(arguments[1::2], arguments[2::2], strict=True)]


def append(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """APPEND key value."""
    _, key, text = arguments
    value = state.string_value(key)
    whole_text = text if value is None else value.data + text
    return replies.integer(len(whole_text)), (state.put(key, whole_text, expires_at_ms=value and value.expires_at_ms),)


def getrange(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETRANGE key start end, and SUBSTR. Both offsets are inclusive; negative ones count from the end."""
    start, end = parse_integer(arguments[2]), parse_integer(arguments[3])
    text = state.string(arguments[1]) or ""
    if start < 0 and end < 0 and start > end:
        return replies.bulk(""), UNCHANGED
    first, last = (max(at + len(text), 0) if at < 0 else at for at in (start, end))
    return replies.bulk(text[first : last + 1]), UNCHANGED


def setrange(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SETRANGE key offset value; a string shorter than the offset is padded with zero bytes."""
    _, key, offset, text = arguments
    start = parse_integer(offset)
    if start < 0:
        raise CommandError("ERR offset is out of range")
    value = state.string_value(key)
    old = "" if value is None else value.data
    if not text:
        return replies.integer(len(old)), UNCHANGED
    state.check_length(start + len(text))
    new = old[:start].ljust(start, "\0") + text + old[start + len(text) :]
    return replies.integer(len(new)), (state.put(key, new, expires_at_ms=value and value.expires_at_ms),)


_READ: Final = (KeySpec("RO access"),)
_READ_ALL: Final = (KeySpec("RO access", last=-1),)
_LENGTH: Final = (KeySpec("RO"),)
_CHANGE: Final = (KeySpec("RW access update"),)
_REPLACE: Final = (KeySpec("OW update"),)
_REPLACE_ALL: Final = (KeySpec("OW update", last=-1, step=2),)
_ADD: Final = (KeySpec("OW insert"),)
_ADD_ALL: Final = (KeySpec("OW insert", last=-1, step=2),)
_APPEND: Final = (KeySpec("RW insert"),)
_DELETE: Final = (KeySpec("RW access delete"),)
_WRITE_OVER: Final = (KeySpec("RW update"),)
_SET: Final = (KeySpec("RW access update variable_flags"),)

STRINGS: Final = (
    Command("append", 3, "write denyoom fast", "2.0.0", "Add to the end of a string", append, _APPEND),
    Command("decr", 2, "write denyoom fast", "1.0.0", "Subtract 1 from an integer", decr, _CHANGE),
    Command("decrby", 3, "write denyoom fast", "1.0.0", "Subtract from an integer", decrby, _CHANGE),
    Command("get", 2, "readonly fast", "1.0.0", "The string under a key", get, _READ),
    Command(
        "getdel",
        2,
        "write fast",
        "6.2.0",
        "The string under a key, which is removed",
        getdel,
        _DELETE,
    ),
    Command(
        "getex",
        -2,
        "write fast",
        "6.2.0",
        "The string under a key, and set when it ends",
        getex,
        _CHANGE,
    ),
    Command("getrange", 4, "readonly", "2.4.0", "A part of a string", getrange, _READ),
    Command(
        "getset",
        3,
        "write denyoom fast",
        "1.0.0",
        "Put a string in the place of another",
        getset,
        _CHANGE,
    ),
    Command("incr", 2, "write denyoom fast", "1.0.0", "Add 1 to an integer", incr, _CHANGE),
    Command("incrby", 3, "write denyoom fast", "1.0.0", "Add to an integer", incrby, _CHANGE),
    Command("incrbyfloat", 3, "write denyoom fast", "2.6.0", "Add to a number", incrbyfloat, _CHANGE),
    Command("mget", -2, "readonly fast", "1.0.0", "The strings under several keys", mget, _READ_ALL),
    Command("mset", -3, "write denyoom", "1.0.1", "Put strings under several keys", mset, _REPLACE_ALL),
    Command(
        "msetnx",
        -3,
        "write denyoom",
        "1.0.1",
        "The same, if there is none of them",
        msetnx,
        _ADD_ALL,
    ),
    Command("psetex", 4, "write denyoom", "2.6.0", "SET with PX", psetex, _REPLACE),
    Command("set", -3, "write denyoom", "1.0.0", "Put a string under a key", set_, _SET),
    Command("setex", 4, "write denyoom", "2.0.0", "SET with EX", setex, _REPLACE),
    Command("setnx", 3, "write denyoom fast", "1.0.0", "SET with NX", setnx, _ADD),
    Command("setrange", 4, "write denyoom", "2.2.0", "Write over a part of a string", setrange, _WRITE_OVER),
    Command("strlen", 2, "readonly fast", "2.2.0", "How long a string is", strlen, _LENGTH),
    Command("substr", 4, "readonly", "1.0.0", "GETRANGE, by its old name", getrange, _READ),
)
