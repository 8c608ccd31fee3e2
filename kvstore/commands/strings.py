"""String commands: `GET`, `SET` and its variants, counters, substrings, and `LCS`."""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Final

from kvstore.commands import expire
from kvstore.execution import long_double
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer, wrong_arity
from kvstore.execution.key_specs import INSERT, INSPECT, POP, READ, READ_ALL, READ_UPDATE, UPDATE
from kvstore.execution.notifications import ChangedKey, Event, deleted, emits, ttl_changed
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.execution.subsequence import Run, common_runs
from kvstore.keyspace.records import STRING
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.replies import OK
from protocol.resp.text import INTEGER_MAX, INTEGER_MIN, ascii_lower

_SET_OPTIONS: Final = frozenset({"nx", "xx", "get", "keepttl"}) | expire.COMPARISONS
_GETEX_OPTIONS: Final = frozenset({"persist"})


def get(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GET key."""
    text = context.string(arguments[1])
    return replies.null(context.protocol) if text is None else replies.bulk(text), UNCHANGED


def set_(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SET key value [NX | XX | IFEQ old | IFNE old] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]."""
    if len(arguments) == 3:
        return OK, (context.put(arguments[1], arguments[2]),)
    _, key, text, *rest = arguments
    options = expire.parse_options(tuple(rest), _SET_OPTIONS)
    expires_at_ms = expire.parse_expiry(context, options.unit, options.amount, "set") if options.unit else None
    old = context.string_value(key) if "get" in options.words else context.header(key)
    if "keepttl" in options.words and old is not None:
        expires_at_ms = old.expires_at_ms
    done = ("nx" if old is not None else "xx") not in options.words
    if options.compared is not None:
        done = (context.string(key) == options.compared) == ("ifeq" in options.words)
    if "get" in options.words:
        reply = replies.bulk_or_null(old and old.data, context.protocol)
    else:
        reply = OK if done else replies.null(context.protocol)
    return reply, (context.put(key, text, expires_at_ms=expires_at_ms),) if done else UNCHANGED


def mget(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MGET key [key ...]; a key of another type yields null."""
    found = map(context.value, arguments[1:])  # lazy, because each lookup copies a value
    texts = (value.data if value is not None and value.type == STRING else None for value in found)
    return replies.bounded_array(replies.bulk_or_null(text, context.protocol) for text in texts), UNCHANGED


def strlen(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """STRLEN key."""
    text, offset = context.string_in_place(arguments[1])
    return replies.integer(len(text) - offset), UNCHANGED


def incr(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """INCR key."""
    return _increment(context, arguments[1], 1)


def decr(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DECR key."""
    return _increment(context, arguments[1], -1)


def incrby(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """INCRBY key increment."""
    return _increment(context, arguments[1], parse_integer(arguments[2]))


def decrby(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DECRBY key decrement."""
    decrement = parse_integer(arguments[2])
    if decrement == INTEGER_MIN:
        raise CommandError("ERR decrement would overflow")
    return _increment(context, arguments[1], -decrement)


def incrbyfloat(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """INCRBYFLOAT key increment."""
    _, key, increment = arguments
    value = context.string_value(key)
    text = long_double.add(value and value.data, increment, long_double.NOT_A_NUMBER)
    return replies.bulk(text), (context.put(key, text, expires_at_ms=value and value.expires_at_ms),)


def setnx(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SETNX key value."""
    _, key, text = arguments
    return (":0\r\n", UNCHANGED) if context.has(key) else (":1\r\n", (context.put(key, text),))


def setex(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SETEX key seconds value."""
    _, key, amount, text = arguments
    return OK, (context.put(key, text, expires_at_ms=expire.parse_expiry(context, "ex", amount, "setex")),)


def psetex(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PSETEX key milliseconds value."""
    _, key, amount, text = arguments
    return OK, (context.put(key, text, expires_at_ms=expire.parse_expiry(context, "px", amount, "psetex")),)


def getset(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETSET key value."""
    _, key, text = arguments
    return replies.bulk_or_null(context.string(key), context.protocol), (context.put(key, text),)


def getdel(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETDEL key."""
    text = context.string(arguments[1])
    return replies.bulk_or_null(text, context.protocol), UNCHANGED if text is None else (context.remove(arguments[1]),)


def delex(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DELEX key [IFEQ value | IFNE value]. Without a condition, the key may have any type."""
    _, key, *condition = arguments
    if len(condition) not in {0, 2}:
        raise wrong_arity("delex")
    kind = context.type_of(key)
    if kind is None or not condition:
        return _delete_if(context, key, holds=kind is not None)
    if kind != "string":
        raise CommandError("ERR Key should be of string type if conditions are specified")
    if (comparison := ascii_lower(condition[0])) not in expire.COMPARISONS:
        raise CommandError("ERR Invalid condition. Use IFEQ or IFNE")
    return _delete_if(context, key, holds=(context.string(key) == condition[1]) == (comparison == "ifeq"))


def delifeq(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """DELIFEQ key value."""
    return _delete_if(context, arguments[1], holds=context.string(arguments[1]) == arguments[2])


def _delete_if(context: ExecutionContext, key: str, *, holds: bool) -> Outcome:
    return (":1\r\n", (context.remove(key),)) if holds else (":0\r\n", UNCHANGED)


def getex(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETEX key [EX seconds | PX milliseconds | EXAT second | PXAT millisecond | PERSIST]."""
    _, key, *rest = arguments
    options = expire.parse_options(tuple(rest), _GETEX_OPTIONS)
    value = context.string_value(key)
    if value is None:
        return replies.null(context.protocol), UNCHANGED
    changes: tuple[Change, ...] = ()
    if options.unit:
        end = expire.parse_expiry(context, options.unit, options.amount, "getex")
        changes = (context.put(key, value.data, expires_at_ms=end),)
    elif "persist" in options.words and value.expires_at_ms is not None:
        changes = (context.put(key, value.data),)
    if changes:
        context.mark_edited(key, value)
    return replies.bulk(value.data), changes


def mset(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MSET key value [key value ...]."""
    return OK, _put_pairs(context, arguments, "mset")


def msetnx(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MSETNX key value [key value ...]: set all keys, or none if any of them exists."""
    changes = _put_pairs(context, arguments, "msetnx")
    return (":0\r\n", UNCHANGED) if any(map(context.has, arguments[1::2])) else (":1\r\n", changes)


def append(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """APPEND key value."""
    _, key, text = arguments
    value = context.string_value(key)
    whole_text = text if value is None else value.data + text
    context.mark_edited(key, value)
    return replies.integer(len(whole_text)), (
        context.put(key, whole_text, expires_at_ms=value and value.expires_at_ms),
    )


def getrange(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GETRANGE key start end, and SUBSTR. Both offsets are inclusive; negative ones count from the end."""
    start, end = parse_integer(arguments[2]), parse_integer(arguments[3])
    text, offset = context.string_in_place(arguments[1])
    if start < 0 and end < 0 and start > end:
        return replies.bulk(""), UNCHANGED
    first, last = (max(at + len(text) - offset, 0) if at < 0 else at for at in (start, end))
    return replies.bulk(text[offset + first : offset + last + 1]), UNCHANGED


def setrange(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SETRANGE key offset value; a string shorter than the offset is padded with zero bytes."""
    _, key, offset, text = arguments
    start = parse_integer(offset)
    if start < 0:
        raise CommandError("ERR offset is out of range")
    value = context.string_value(key)
    old = "" if value is None else value.data
    if not text:
        return replies.integer(len(old)), UNCHANGED
    context.check_length(start + len(text))
    new = old[:start].ljust(start, "\0") + text + old[start + len(text) :]
    context.mark_edited(key, value, (start, start + len(text)))
    return replies.integer(len(new)), (context.put(key, new, expires_at_ms=value and value.expires_at_ms),)


def lcs(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LCS key key [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]: the longest common subsequence of two strings."""
    if any(context.type_of(key) not in {None, "string"} for key in arguments[1:3]):
        raise CommandError("ERR The specified keys must contain string values")
    options, length_min = _lcs_options(deque(arguments[3:]))
    first, second = (context.string(key) or "" for key in arguments[1:3])
    runs = common_runs(first, second)
    length = replies.integer(sum(run.length for run in runs))
    if "idx" in options:
        matches = replies.bounded_array(_run_reply(run, options) for run in runs if run.length >= length_min)
        fields = [(replies.bulk("matches"), matches), (replies.bulk("len"), length)]
        return replies.mapping(fields, context.protocol), UNCHANGED
    if "len" in options:
        return length, UNCHANGED
    return replies.bulk("".join(first[start : start + size] for start, _, size in reversed(runs))), UNCHANGED


def _lcs_options(words: deque[str]) -> tuple[set[str], int]:
    """Parse the options of LCS into the names of its flags, and MINMATCHLEN."""
    flags, length_min = set[str](), 0
    while words:
        match option := ascii_lower(words.popleft()):
            case "len" | "idx" | "withmatchlen":
                flags.add(option)
            case "minmatchlen" if words:
                length_min = parse_integer(words.popleft())
            case _:
                raise CommandError(SYNTAX)
    if {"len", "idx"} <= flags:
        raise CommandError("ERR If you want both the length and indexes, please just use IDX.")
    return flags, length_min


def _run_reply(run: Run, options: set[str]) -> str:
    """Encode a match of `LCS IDX`: its first and last offset in each string, and optionally its length."""
    ranges = [
        replies.array([replies.integer(start), replies.integer(start + run.length - 1)])
        for start in (run.first_start, run.second_start)
    ]
    return replies.array([*ranges, replies.integer(run.length)] if "withmatchlen" in options else ranges)


def _increment(context: ExecutionContext, key: str, increment: int) -> Outcome:
    """Add to the integer stored at a key. A missing key counts as 0, and an existing TTL is kept."""
    value = context.string_value(key)
    total = increment if value is None else parse_integer(value.data) + increment
    if not INTEGER_MIN <= total <= INTEGER_MAX:
        raise CommandError("ERR increment or decrement would overflow")
    return f":{total}\r\n", (context.put(key, str(total), expires_at_ms=value and value.expires_at_ms),)


def _put_pairs(context: ExecutionContext, arguments: tuple[str, ...], name: str) -> list[Change]:
    if not len(arguments) % 2:
        raise wrong_arity(name)
    return [context.put(key, text) for key, text in zip(arguments[1::2], arguments[2::2], strict=True)]


def _set_events(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[Event]:
    """Yield `set`, and `expire` if the command sets a TTL."""
    has_ttl = ascii_lower(arguments[0]) != "set" or expire.parse_options(arguments[3:], _SET_OPTIONS).unit
    for each in changed:
        yield "$", "set", each
        if has_ttl:
            yield "g", "expire", each


_OVERWRITE: Final = (KeySpec("OW update"),)
_OVERWRITE_ALL: Final = (KeySpec("OW update", last=-1, step=2),)
_CREATE: Final = (KeySpec("OW insert"),)
_CREATE_ALL: Final = (KeySpec("OW insert", last=-1, step=2),)
_SET_KEY: Final = (KeySpec("RW access update variable_flags"),)
_DELEX_KEY: Final = (KeySpec("RW delete variable_flags"),)
_REMOVE: Final = (KeySpec("RM delete"),)
_READ_TWO: Final = (KeySpec("RO access", last=1),)
STRINGS: Final = (
    Command("append", 3, "write denyoom fast", "2.0.0", "Append to a string", append, INSERT,
            events=emits("$", "append")),
    Command("decr", 2, "write denyoom fast", "1.0.0", "Decrement an integer by 1", decr, READ_UPDATE,
            events=emits("$", "incrby")),
    Command("decrby", 3, "write denyoom fast", "1.0.0", "Decrement an integer by a number", decrby, READ_UPDATE,
            events=emits("$", "incrby")),
    Command("delex", -2, "write fast", "8.4.0", "Delete a key, depending on its value", delex, _DELEX_KEY,
            events=deleted),
    Command("delifeq", 3, "write fast", "7.2.0", "Delete a key if it has this value", delifeq, _REMOVE, events=deleted),
    Command("get", 2, "readonly fast", "1.0.0", "Get the string value of a key", get, READ),
    Command("getdel", 2, "write fast", "6.2.0", "Get a string and delete its key", getdel, POP, events=deleted),
    Command("getex", -2, "write fast", "6.2.0", "Get a string and change its expiry", getex, READ_UPDATE,
            events=ttl_changed),
    Command("getrange", 4, "readonly", "2.4.0", "Get a substring", getrange, READ),
    Command("getset", 3, "write denyoom fast", "1.0.0", "Set a string and return the old one", getset, READ_UPDATE,
            events=emits("$", "set")),
    Command("incr", 2, "write denyoom fast", "1.0.0", "Increment an integer by 1", incr, READ_UPDATE,
            events=emits("$", "incrby")),
    Command("incrby", 3, "write denyoom fast", "1.0.0", "Increment an integer by a number", incrby, READ_UPDATE,
            events=emits("$", "incrby")),
    Command("incrbyfloat", 3, "write denyoom fast", "2.6.0", "Increment a number by a float", incrbyfloat, READ_UPDATE,
            events=emits("$", "incrbyfloat")),
    Command("lcs", -3, "readonly", "7.0.0", "Find the longest common subsequence of two strings", lcs, _READ_TWO),
    Command("mget", -2, "readonly fast", "1.0.0", "Get the string values of several keys", mget, READ_ALL),
    Command("mset", -3, "write denyoom", "1.0.1", "Set several keys atomically", mset, _OVERWRITE_ALL,
            events=emits("$", "set")),
    Command("msetnx", -3, "write denyoom", "1.0.1", "Set several keys if none of them exists", msetnx, _CREATE_ALL,
            events=emits("$", "set")),
    Command("psetex", 4, "write denyoom", "2.6.0", "Set a string with a TTL in milliseconds", psetex, _OVERWRITE,
            events=_set_events),
    Command("set", -3, "write denyoom", "1.0.0", "Set the string value of a key", set_, _SET_KEY, events=_set_events),
    Command("setex", 4, "write denyoom", "2.0.0", "Set a string with a TTL in seconds", setex, _OVERWRITE,
            events=_set_events),
    Command("setnx", 3, "write denyoom fast", "1.0.0", "Set a string if the key does not exist", setnx, _CREATE,
            events=emits("$", "set")),
    Command("setrange", 4, "write denyoom", "2.2.0", "Overwrite a string from an offset", setrange, UPDATE,
            events=emits("$", "setrange")),
    Command("strlen", 2, "readonly fast", "2.2.0", "Get the length of a string", strlen, INSPECT),
    Command("substr", 4, "readonly", "1.0.0", "Get a substring (alias of GETRANGE)", getrange, READ),
)  # fmt: skip
