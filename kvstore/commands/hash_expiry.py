"""Commands for the TTLs of hash fields (`HEXPIRE`, `HTTL`, ...), and `HGETEX`, `HSETEX` and `HGETDEL`."""

from collections.abc import Iterable
from itertools import batched
from typing import Final, NamedTuple

from kvstore.commands.expire import UNITS, expiry_time, invalid_expiry, meets_conditions
from kvstore.execution import collections, field_expiry
from kvstore.execution.collections import CollectionHandle
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import OUT_OF_MEMORY, CommandError, LimitError, parse_integer
from kvstore.execution.key_specs import POP, READ, READ_UPDATE, UPDATE
from kvstore.execution.notifications import BY_HANDLER
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from kvstore.keyspace.collection_view import InlineView
from kvstore.keyspace.records import FIELD_EXPIRY_MAX, HASH
from kvstore.lua.supervisor import Cause
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.text import ascii_lower, integer

_UNIT_OF_COMMAND: Final = {"hexpire": "ex", "hpexpire": "px", "hexpireat": "exat", "hpexpireat": "pxat"}
_NO_FIELD: Final = -2
_NO_TTL: Final = -1
_NOT_MET: Final = 0
_DONE: Final = 1
_DELETED: Final = 2
"""The codes that the commands reply with for each field."""


class _Options(NamedTuple):
    """The arguments of HGETEX or HSETEX."""

    words: tuple[str, ...]
    """The fields; for HSETEX, each is followed by its value."""
    ttl: str
    """The option that concerns the TTL, such as `ex` or `persist`; empty if there is none."""
    end: int | None
    """The new expiry time in Unix milliseconds."""
    condition: str


def hexpire(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...], and its three variants."""
    name, key, amount, rest = ascii_lower(arguments[0]), arguments[1], arguments[2], arguments[3:]
    collections.for_update(context, key, HASH, ())  # Redis checks the type before the arguments
    end = _parse_expiry(context, _UNIT_OF_COMMAND[name], amount, name)
    conditions = frozenset({ascii_lower(rest[0])} & {"nx", "xx", "gt", "lt"})
    fields = _parse_fields(rest[len(conditions) :], "ERR Parameter `numFields` should be greater than 0")
    hash_ = collections.for_update(context, key, HASH, fields)
    changed: dict[str, int] = {}
    codes = []
    for field in fields:
        old = changed.get(field) or field_expiry.expiry_of(context, hash_.value, field)
        if hash_.members.get(field) is None or (field in changed and end <= context.now_ms):
            codes.append(_NO_FIELD)
        elif meets_conditions(old, end, conditions):
            changed[field] = end
            codes.append(_DELETED if end <= context.now_ms else _DONE)
        else:
            codes.append(_NOT_MET)
    return _integers(codes), _set_expiry(hash_, changed, end)


def hpersist(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HPERSIST key FIELDS numfields field [field ...]: remove the fields' TTLs."""
    hash_, fields = _look_up(context, arguments)
    changed: dict[str, None] = {}
    codes = []
    for field in fields:
        end = _NO_TTL if field in changed else _expiry_ms(hash_, field)
        codes.append(end if end < 0 else _DONE)
        if end >= 0:
            changed[field] = None
    return _integers(codes), _set_expiry(hash_, changed, None)


def httl(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HTTL key FIELDS numfields field [field ...], and HPTTL, HEXPIRETIME and HPEXPIRETIME. Seconds are rounded up."""
    name = ascii_lower(arguments[0])
    hash_, fields = _look_up(context, arguments)
    unit_ms = 1 if name.startswith("hp") else 1000
    # Counting from the latest possible time keeps a TTL from exceeding the one that was set.
    start = context.now_ms + context.uncertainty_ms if name.endswith("ttl") else 0
    ends = (_expiry_ms(hash_, field) for field in fields)
    return _integers(end if end < 0 else max((end - start + unit_ms - 1) // unit_ms, 1) for end in ends), UNCHANGED


def hgetdel(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HGETDEL key FIELDS numfields field [field ...]: return the fields' values, and delete the fields."""
    hash_, fields = _look_up(context, arguments)
    return _get_and_expire(hash_, fields, 0)


def hgetex(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HGETEX key [EX seconds | PX ms | EXAT time | PXAT time | PERSIST] FIELDS numfields field [field ...]."""
    collections.for_update(context, arguments[1], HASH, ())  # Redis checks the type before the arguments
    fields, ttl, end, _ = _parse_options(context, arguments, "persist", (), 1)
    hash_ = collections.for_update(context, arguments[1], HASH, fields)
    if end is not None:
        return _get_and_expire(hash_, fields, end)
    reply = replies.bounded_array(replies.bulk_or_null(hash_.members.get(field), context.protocol) for field in fields)
    return reply, _set_expiry(hash_, [field for field in fields if ttl and _expiry_ms(hash_, field) >= 0], None)


def hsetex(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSETEX key [FNX | FXX] [EX seconds | ... | KEEPTTL] FIELDS numfields field value [field value ...]."""
    words, ttl, end, condition = _parse_options(context, arguments, "keepttl", ("fnx", "fxx"), 2)
    new = dict(batched(words, 2, strict=True))
    hash_ = collections.for_update(context, arguments[1], HASH, new)
    if condition and any((hash_.members.get(field) is None) == (condition == "fxx") for field in new):
        return ":0\r\n", UNCHANGED
    if end is not None and end <= context.now_ms:
        context.notify(hash_.key, ("h", "hset"))
        return ":1\r\n", _set_expiry(hash_, new, end)
    changes = field_expiry.with_expiries(
        context, hash_.change(new), {} if ttl == "keepttl" else dict.fromkeys(new, end)
    )
    context.notify(hash_.key, ("h", "hset"))
    if end is not None:
        context.notify(hash_.key, ("h", "hexpire"))
    return ":1\r\n", changes


def _get_and_expire(hash_: CollectionHandle, fields: tuple[str, ...], end: int) -> Outcome:
    """Reply with the fields' values, and set their expiry time. A field that this deletes is returned only once."""
    context = hash_.context
    found: dict[str, None] = {}
    values = []
    for field in fields:
        values.append(None if field in found and end <= context.now_ms else hash_.members.get(field))
        if values[-1] is not None:
            found[field] = None
    converts = found and end > context.now_ms and isinstance(hash_.members, InlineView)
    if converts and context.headroom is not None and context.headroom <= 0:  # member records multiply the hash's size
        raise LimitError(OUT_OF_MEMORY, Cause.MAXMEMORY)
    reply = replies.bounded_array(replies.bulk_or_null(value, context.protocol) for value in values)
    return reply, _set_expiry(hash_, found, end)


def _set_expiry(hash_: CollectionHandle, fields: Iterable[str], end: int | None) -> list[Change]:
    """Return the changes that set or remove (None) the fields' expiry time, and send the keyspace notification.

    A time that has passed deletes the fields.
    """
    context = hash_.context
    deletes = end is not None and end <= context.now_ms
    expiries = dict.fromkeys(fields, None if deletes else end)
    if not expiries:
        return []
    changes = hash_.change(dict.fromkeys(expiries) if deletes else {})
    changes = field_expiry.with_expiries(context, changes, expiries)
    context.notify(hash_.key, ("h", "hdel" if deletes else "hpersist" if end is None else "hexpire"))
    if changes[0][1] is None:
        context.notify(hash_.key, ("g", "del"))
    return changes


def _look_up(context: ExecutionContext, arguments: tuple[str, ...]) -> tuple[CollectionHandle, tuple[str, ...]]:
    """Return the hash and the fields of a command whose arguments are `key FIELDS numfields field [field ...]`."""
    hash_ = collections.for_update(context, arguments[1], HASH, arguments[4:])
    return hash_, _parse_fields(arguments[2:], "ERR Number of fields must be a positive integer")


def _expiry_ms(hash_: CollectionHandle, field: str) -> int:
    if hash_.members.get(field) is None:
        return _NO_FIELD
    return field_expiry.expiry_of(hash_.context, hash_.value, field) or _NO_TTL


def _integers(numbers: Iterable[int]) -> str:
    return replies.bounded_array(map(replies.integer, numbers))


def _parse_expiry(context: ExecutionContext, unit: str, amount: str, command: str) -> int:
    number = parse_integer(amount)
    if number < 0:
        raise CommandError("ERR invalid expire time, must be >= 0")
    end = expiry_time(context, unit, number, command)
    if end > FIELD_EXPIRY_MAX:
        raise invalid_expiry(command)
    return end


def _parse_fields(words: tuple[str, ...], bad_count: str) -> tuple[str, ...]:
    """Parse `FIELDS numfields field [field ...]`; `bad_count` is the error for a count that is not positive."""
    if ascii_lower(words[0]) != "fields":
        raise CommandError("ERR Mandatory argument FIELDS is missing or not at the right position")
    count = integer(words[1])
    if count is None or count < 1:
        raise CommandError(bad_count)
    if count != len(words) - 2:
        raise CommandError("ERR The `numfields` parameter must match the number of arguments")
    return words[2:]


def _parse_options(
    context: ExecutionContext, arguments: tuple[str, ...], flag: str, conditions: tuple[str, ...], width: int
) -> _Options:
    """Parse the arguments of HGETEX or HSETEX, in any order.

    `flag` is the command's alternative to an expiry time, and `width` the number of arguments for each field.
    """
    name, found, at = ascii_lower(arguments[0]), _Options((), "", None, ""), 2
    while at < len(arguments):
        word = ascii_lower(arguments[at])
        if word == "fields":
            if found.words:
                raise CommandError("ERR FIELDS keyword specified multiple times")
            found = found._replace(words=_counted_words(arguments, at + 1, width))
            at += 1 + len(found.words)
        elif word in UNITS or word == flag:
            if found.ttl:
                raise CommandError(f"ERR Only one of EX, PX, EXAT, PXAT or {flag.upper()} arguments can be specified")
            at += word != flag
            if at == len(arguments):
                raise CommandError("ERR missing expire time")
            end = None if word == flag else _parse_expiry(context, word, arguments[at], name)
            found = found._replace(ttl=word, end=end)
        elif word in conditions:
            if found.condition:
                raise CommandError("ERR Only one of FXX or FNX arguments can be specified")
            found = found._replace(condition=word)
        else:
            raise CommandError(f"ERR unknown argument: {arguments[at].partition(chr(0))[0]}")
        at += 1
    if not found.words:
        raise CommandError("ERR missing FIELDS argument")
    return found


def _counted_words(arguments: tuple[str, ...], at: int, width: int) -> tuple[str, ...]:
    """Return the arguments that follow the number of fields at position `at`."""
    if at + 1 >= len(arguments):
        raise CommandError("ERR FIELDS requires at least numfields and one field argument")
    count = integer(arguments[at])
    if count is None or not 0 < count < 2**31:
        raise CommandError("ERR invalid number of fields")
    if at + count * width >= len(arguments):
        raise CommandError("ERR wrong number of arguments")
    return arguments[at + 1 : at + 1 + count * width]


def _setter(name: str, what: str) -> Command:
    return Command(
        name,
        -6,
        "write denyoom fast",
        "7.4.0",
        f"Set hash fields' {what}",
        hexpire,
        UPDATE,
        events=BY_HANDLER,
    )


def _getter(name: str, what: str) -> Command:
    return Command(name, -5, "readonly fast", "7.4.0", f"Get hash fields' {what}", httl, READ)


HASH_EXPIRY: Final = (
    _setter("hexpire", "TTL in seconds"),
    _setter("hexpireat", "expiry in Unix seconds"),
    _getter("hexpiretime", "expiry in Unix seconds"),
    Command("hgetdel", -5, "write fast", "8.0.0", "Get and delete hash fields", hgetdel, POP, events=BY_HANDLER),
    Command("hgetex", -5, "write fast", "8.0.0", "Get hash fields and set their TTL", hgetex, READ_UPDATE,
            events=BY_HANDLER),
    Command("hpersist", -5, "write fast", "7.4.0", "Remove hash fields' TTL", hpersist, UPDATE, events=BY_HANDLER),
    _setter("hpexpire", "TTL in milliseconds"),
    _setter("hpexpireat", "expiry in Unix milliseconds"),
    _getter("hpexpiretime", "expiry in Unix milliseconds"),
    _getter("hpttl", "TTL in milliseconds"),
    Command("hsetex", -6, "write denyoom fast", "8.0.0", "Set hash fields and their TTL", hsetex, UPDATE,
            events=BY_HANDLER),
    _getter("httl", "TTL in seconds"),
)  # fmt: skip
