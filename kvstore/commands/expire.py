"""Key expiry commands (`EXPIRE`, `TTL`, `PERSIST`, ...), and the expiry options of `SET` and `GETEX`.

Expired keys are deleted lazily by `ExecutionContext` when a command looks them up, and actively by the leader, which
finds them in `kvstore.keyspace.expiry_index`.
"""

from typing import Final

from msgspec import Struct

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.key_specs import READ, UPDATE
from kvstore.execution.notifications import emits, ttl_changed
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from kvstore.keyspace.records import as_ephemeral, with_grace
from protocol.resp import replies
from protocol.resp.text import INTEGER_MAX, ascii_lower

UNITS: Final = {"ex": (1000, True), "px": (1, True), "exat": (1000, False), "pxat": (1, False)}
"""For each expiry option: milliseconds per unit, and True if the time is relative to now."""
_UNIT_OF_COMMAND: Final = {"expire": "ex", "pexpire": "px", "expireat": "exat", "pexpireat": "pxat"}
_CONDITIONS: Final = frozenset({"nx", "xx", "gt", "lt"})
_MARKS: Final = {("ephemeral",): as_ephemeral, ("ephemeral", "grace"): with_grace}
COMPARISONS: Final = frozenset({"ifeq", "ifne"})
_SET_CONDITIONS: Final = COMPARISONS | {"nx", "xx"}
_NO_KEY: Final = -2
_NO_TTL: Final = -1


class Options(Struct, frozen=True, kw_only=True):
    """The options of SET or GETEX: flags in lower case, and the expiry option (such as `ex`) with its amount."""

    words: frozenset[str]
    unit: str = ""
    amount: str = ""
    compared: str | None = None
    """The value after `ifeq` or `ifne`, if `words` has one of them."""


def expire(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """EXPIRE key seconds [NX | XX | GT | LT], and PEXPIRE, EXPIREAT and PEXPIREAT. `ephemeral` sends `_MARKS`."""
    name, key, amount, *rest = arguments
    mark = _MARKS.get(tuple(map(ascii_lower, rest))) if rest else None
    conditions = _parse_conditions([] if mark else rest)
    end = expiry_time(context, _UNIT_OF_COMMAND[ascii_lower(name)], parse_integer(amount), ascii_lower(name))
    value = context.value(key)
    if value is None or not meets_conditions(value.expires_at_ms, end, conditions):
        return ":0\r\n", UNCHANGED
    context.mark_edited(key, value)
    record, content = context.put_value(key, value, expires_at_ms=end)
    return ":1\r\n", ((record, mark(content) if mark and content else content),)


def persist(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PERSIST key: remove the key's TTL."""
    value = context.value(arguments[1])
    if value is None or value.expires_at_ms is None:
        return ":0\r\n", UNCHANGED
    context.mark_edited(arguments[1], value)
    return ":1\r\n", (context.put_value(arguments[1], value, expires_at_ms=None),)


def pexpiretime(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PEXPIRETIME key: the expiry time in Unix milliseconds; -1 without a TTL, -2 for a missing key."""
    return replies.integer(_expiry_ms(context, arguments[1])), UNCHANGED


def expiretime(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """EXPIRETIME key: the expiry time in Unix seconds; -1 without a TTL, -2 for a missing key."""
    return replies.integer(_seconds(_expiry_ms(context, arguments[1]))), UNCHANGED


def pttl(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PTTL key: the remaining time to live in milliseconds; -1 without a TTL, -2 for a missing key."""
    return replies.integer(_ttl_ms(context, arguments[1])), UNCHANGED


def ttl(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """TTL key: the remaining time to live in seconds; -1 without a TTL, -2 for a missing key."""
    return replies.integer(_seconds(_ttl_ms(context, arguments[1]))), UNCHANGED


def parse_options(arguments: tuple[str, ...], allowed: frozenset[str]) -> Options:
    """Parse the options of SET or GETEX. Conflicting expiry options or conditions are a syntax error."""
    words: set[str] = set()
    unit, amount, compared = "", "", None
    at = 0
    while at < len(arguments):
        word = ascii_lower(arguments[at])
        if word in UNITS and at + 1 < len(arguments) and unit in {"", word}:
            unit, amount = word, arguments[at + 1]
            at += 1
        elif word in allowed and word not in COMPARISONS:
            words.add(word)
        elif word in allowed and at + 1 < len(arguments):
            words.add(word)
            compared = arguments[at + 1]
            at += 1
        else:
            raise CommandError(SYNTAX)
        at += 1
    if len(words & {"keepttl", "persist"}) + bool(unit) > 1 or len(words & _SET_CONDITIONS) > 1:
        raise CommandError(SYNTAX)
    return Options(words=frozenset(words), unit=unit, amount=amount, compared=compared)


def parse_expiry(context: ExecutionContext, unit: str, amount: str, command: str) -> int:
    """Convert the amount of an expiry option, which must be positive, into an expiry time in Unix milliseconds."""
    number = parse_integer(amount)
    end = expiry_time(context, unit, number, command)
    if number <= 0:
        raise invalid_expiry(command)
    return end


def expiry_time(context: ExecutionContext, unit: str, number: int, command: str) -> int:
    """Convert an amount of any sign into an expiry time in Unix milliseconds; a time in the past deletes the key."""
    factor, from_now = UNITS[unit]
    end = number * factor
    if from_now:
        end += context.ttl_start_ms() if number > 0 else context.now_ms
    if abs(number * factor) > INTEGER_MAX or end > INTEGER_MAX:
        raise invalid_expiry(command)
    return end


def invalid_expiry(command: str) -> CommandError:
    """Return the error for an expiry time that is out of range."""
    return CommandError(f"ERR invalid expire time in '{command}' command")


def _parse_conditions(words: list[str]) -> frozenset[str]:
    for word in words:
        if ascii_lower(word) not in _CONDITIONS:
            raise CommandError(f"ERR Unsupported option {word}")
    conditions = frozenset(map(ascii_lower, words))
    if "nx" in conditions and len(conditions) > 1:
        raise CommandError("ERR NX and XX, GT or LT options at the same time are not compatible")
    if {"gt", "lt"} <= conditions:
        raise CommandError("ERR GT and LT options at the same time are not compatible")
    return conditions


def meets_conditions(now: int | None, end: int, conditions: frozenset[str]) -> bool:
    """Check NX, XX, GT and LT against the current expiry time `now`; no TTL counts as infinitely late."""
    return not (
        ("nx" in conditions and now is not None)
        or ("xx" in conditions and now is None)
        or ("gt" in conditions and (now is None or end <= now))
        or ("lt" in conditions and now is not None and end >= now)
    )


def _expiry_ms(context: ExecutionContext, key: str) -> int:
    value = context.header(key)
    if value is None:
        return _NO_KEY
    return _NO_TTL if value.expires_at_ms is None else value.expires_at_ms


def _ttl_ms(context: ExecutionContext, key: str) -> int:
    end = _expiry_ms(context, key)
    return end if end < 0 else end - context.now_ms


def _seconds(milliseconds: int) -> int:
    """Round milliseconds to the nearest second; the negative status codes pass unchanged."""
    return milliseconds if milliseconds < 0 else (milliseconds + 500) // 1000


EXPIRY: Final = (
    Command("expire", -3, "write fast", "1.0.0", "Set a key's TTL in seconds", expire, UPDATE, events=ttl_changed),
    Command("expireat", -3, "write fast", "1.2.0", "Set a key's expiry in Unix seconds", expire, UPDATE,
            events=ttl_changed),
    Command("expiretime", 2, "readonly fast", "7.0.0", "Get a key's expiry in Unix seconds", expiretime, READ),
    Command("persist", 2, "write fast", "2.2.0", "Remove a key's TTL", persist, UPDATE, events=emits("g", "persist")),
    Command("pexpire", -3, "write fast", "2.6.0", "Set a key's TTL in milliseconds", expire, UPDATE,
            events=ttl_changed),
    Command("pexpireat", -3, "write fast", "2.6.0", "Set a key's expiry in Unix milliseconds", expire, UPDATE,
            events=ttl_changed),
    Command("pexpiretime", 2, "readonly fast", "7.0.0", "Get a key's expiry in Unix milliseconds", pexpiretime, READ),
    Command("pttl", 2, "readonly fast", "2.6.0", "Get a key's TTL in milliseconds", pttl, READ),
    Command("ttl", 2, "readonly fast", "1.0.0", "Get a key's TTL in seconds", ttl, READ),
)  # fmt: skip
