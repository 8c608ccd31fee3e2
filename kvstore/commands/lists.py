"""List commands. The blocking variants are in `blocking.py`.

Each element is a record whose name is a position that sorts in list order. A position is 16 hexadecimal digits; one
that must fit between two neighbours gets four more digits, or eight, and so on. Such an extension never ends in `0000`,
so there is always a free position before, after and between any elements.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from kvstore.execution import collections, errors
from kvstore.execution.collections import CollectionHandle, parse_mpop
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer, positive, wrong_arity
from kvstore.execution.ranges import numbers
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import LIST
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import INTEGER_MAX, ascii_lower, integer
from messages.snapshot import Change

_HEAD: Final = 16
_PART: Final = 4
FIRST: Final = f"{1 << 63:016x}"
"""The position of the first element of a new list: the middle of the range, so that both ends can grow."""


def step(name: str, by: int) -> str:
    """Return the 16-digit position that lies `by` steps from `name`, ignoring any extension."""
    return f"{int(name[:_HEAD], 16) + by:016x}"


def between(low: str, high: str, *, leaves_room_above: bool) -> str:
    """Return a position between two neighbours, close to one of them to leave space for more inserts near the other."""
    return _above(low, high) if leaves_room_above else _below(low, high)


def _above(low: str, high: str) -> str:
    """Return the nearest free position after `low` that is still before `high`."""
    if len(low) == _HEAD:
        after = step(low, 1)
    else:
        after = low if low.endswith("ffff") else f"{low[:-_PART]}{int(low[-_PART:], 16) + 1:04x}"
    if low < after < high:
        return after
    while low + "0001" >= high:
        low += "0000"
    return low + "0001"


def _below(low: str, high: str) -> str:
    """Return the nearest free position before `high` that is still after `low`."""
    before = step(high, -1) if len(high) == _HEAD else f"{high[:-_PART]}{int(high[-_PART:], 16) - 1:04x}"
    if low < before and (len(high) == _HEAD or not before.endswith("0000")):
        return before
    before += "ffff"
    while before <= low:
        before += "ffff"
    return before


_AT_ONCE: Final = 500
ENDS: Final = ("left", "right")


def elements(there: CollectionView, names: Iterable[str]) -> Iterator[str]:
    """Yield the elements at these positions, which must exist."""
    return (there.get(name) or "" for name in names)


def ends(there: CollectionView, count: int, *, is_left: bool) -> list[str]:
    """Return the positions of up to `count` elements at one end of a list, outermost first."""
    size = there.count
    return there.order.between(0, count) if is_left else there.order.between(size - min(count, size), size)[::-1]


def added(there: CollectionView, words: Sequence[str], *, is_left: bool) -> dict[str, str]:
    """Assign positions to elements pushed onto one end of a list, each further out than the previous one."""
    outermost = ends(there, 1, is_left=is_left)
    by = -1 if is_left else 1
    start = step(outermost[0], by) if outermost else FIRST
    return {step(start, by * number): word for number, word in enumerate(words)}


def push(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LPUSH key element [element ...], and RPUSH. LPUSHX and RPUSHX push only if the key exists."""
    name, key, *words = arguments
    there = collections.look(state, key, LIST)
    if there.value is None and ascii_lower(name).endswith("x"):
        return ":0\r\n", UNCHANGED
    new = added(there.members, words, is_left=ascii_lower(name).startswith("l"))
    return replies.integer(there.members.count + len(new)), there.change(new)


def taken(there: CollectionHandle, count: int, *, is_left: bool) -> tuple[list[str], Sequence[Change]]:
    """Return up to `count` elements from one end, outermost first, and the changes that remove them."""
    names = ends(there.members, count, is_left=is_left)
    return list(elements(there.members, names)), tuple(there.less(names))


def pop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LPOP key [count], and RPOP."""
    name, key, *options = arguments
    if len(options) > 1:
        raise wrong_arity(ascii_lower(name))
    count = positive(options[0]) if options else 1
    there = collections.look(state, key, LIST)
    if there.value is None:
        return (replies.null_array if options else replies.null)(state.protocol), UNCHANGED
    words, changes = taken(there, count, is_left=ascii_lower(name) == "lpop")
    return errors.array(map(replies.bulk, words)) if options else replies.bulk(words[0]), changes


def lmpop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT count]: pop from the first non-empty list."""
    keys, where, count = parse_mpop(arguments[1:], ENDS)
    for key in keys:
        there = collections.look(state, key, LIST)
        if there.value is not None:
            words, changes = taken(there, count, is_left=where == "left")
            return replies.array([replies.bulk(key), errors.array(map(replies.bulk, words))]), changes
    return replies.null_array(state.protocol), UNCHANGED


def llen(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LLEN key."""
    return replies.integer(collections.under(state, arguments[1], LIST).count), UNCHANGED


def lrange(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LRANGE key start stop."""
    _, key, start, stop = arguments
    first, last = parse_integer(start), parse_integer(stop)
    there = collections.under(state, key, LIST)
    names = there.order.between(*numbers(first, last, there.count))
    return errors.array(map(replies.bulk, elements(there, names))), UNCHANGED


def ltrim(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LTRIM key start stop."""
    _, key, start, stop = arguments
    first, last = parse_integer(start), parse_integer(stop)
    there = collections.look(state, key, LIST)
    order, count = there.members.order, there.members.count
    first, end = numbers(first, last, count)
    gone = [*order.between(0, first), *order.between(end, count)] if first < end else order.between(0, count)
    return OK, there.less(gone)


def _at(there: CollectionView, index: int) -> str | None:
    """Return the position of the element at a list index, or None; a negative index counts from the end."""
    number = index + there.count if index < 0 else index
    return there.order.between(number, number + 1)[0] if 0 <= number < there.count else None


def lindex(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LINDEX key index."""
    _, key, index = arguments
    there = collections.under(state, key, LIST)
    name = _at(there, parse_integer(index)) if there.count else None
    return replies.bulk_or_null(None if name is None else there.get(name), state.protocol), UNCHANGED


def lset(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LSET key index element."""
    _, key, index, word = arguments
    there = collections.look(state, key, LIST)
    if there.value is None:
        raise CommandError("ERR no such key")
    name = _at(there.members, parse_integer(index))
    if name is None:
        raise CommandError("ERR index out of range")
    return OK, there.change({name: word})


def found(there: CollectionView, word: str, *, is_backwards: bool, looks: int) -> Iterator[tuple[int, str]]:
    """Yield the index and position of each match among `scan_limit` elements from one end, reading in batches."""
    count = there.count
    for start in range(0, min(count, looks), _AT_ONCE):
        end = min(start + _AT_ONCE, count, looks)
        if is_backwards:
            names = there.order.between(count - end, count - start)[::-1]
        else:
            names = there.order.between(start, end)
        for number, name in enumerate(names, start):
            if there.get(name) == word:
                yield count - 1 - number if is_backwards else number, name


def linsert(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LINSERT key BEFORE | AFTER pivot element."""
    _, key, where, pivot, word = arguments
    if ascii_lower(where) not in {"before", "after"}:
        raise CommandError(SYNTAX)
    there = collections.look(state, key, LIST)
    if there.value is None:
        return ":0\r\n", UNCHANGED
    members, is_before = there.members, ascii_lower(where) == "before"
    number, name = next(found(members, pivot, is_backwards=False, looks=members.count), (-1, ""))
    if number < 0:
        return ":-1\r\n", UNCHANGED
    other = _at(members, number - 1) if is_before and number else None if is_before else _at(members, number + 1)
    if other is None:
        new = step(name, -1 if is_before else 1)
    else:
        new = between(*sorted((name, other)), leaves_room_above=is_before)
    return replies.integer(members.count + 1), there.change({new: word})


def lrem(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LREM key count element: remove `count` matches from the head, or from the tail if negative; 0 removes all."""
    _, key, amount, word = arguments
    count = parse_integer(amount)
    there = collections.look(state, key, LIST)
    all_found = found(there.members, word, is_backwards=count < 0, looks=there.members.count)
    gone = [name for _, (_, name) in zip(range(abs(count) or there.members.count), all_found, strict=False)]
    return replies.integer(len(gone)), there.less(gone)


def move(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LMOVE source destination LEFT | RIGHT LEFT | RIGHT, and RPOPLPUSH source destination."""
    _, source, destination, *words = arguments
    from_left, to_left = both_sides(words)
    there = collections.look(state, source, LIST)
    if there.value is None:
        return replies.null(state.protocol), UNCHANGED
    other = collections.look(state, destination, LIST)
    (name,) = ends(there.members, 1, is_left=from_left)
    (word,) = elements(there.members, (name,))
    new = added(other.members, (word,), is_left=to_left)
    if source == destination:
        return replies.bulk(word), there.change({name: None, **new})
    return replies.bulk(word), [*there.change({name: None}), *other.change(new)]


def both_sides(words: Sequence[str]) -> tuple[bool, bool]:
    """Parse LMOVE's two directions into (pop from left, push to left); without any, return those of RPOPLPUSH."""
    if not words:
        return False, True
    if any(ascii_lower(word) not in ENDS for word in words):
        raise CommandError(SYNTAX)
    return ascii_lower(words[0]) == "left", ascii_lower(words[1]) == "left"


_ZERO: Final = (
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
    "or use negative to start from the end of the list"
)


def lpos(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """LPOS key element [RANK rank] [COUNT matches] [MAXLEN length]; 0 means no limit for COUNT and MAXLEN."""
    _, key, word, *options = arguments
    rank, count, looks = 1, -1, 0
    for name, value in zip(options[::2], (*options[1::2], None), strict=False):
        match ascii_lower(name):
            case "rank" if value is not None:
                rank = _rank(value)
            case "count" if value is not None:
                count = _positive(value, "COUNT")
            case "maxlen" if value is not None:
                looks = _positive(value, "MAXLEN")
            case _:
                raise CommandError(SYNTAX)
    there = collections.under(state, key, LIST)
    matches = (at for at, _ in found(there, word, is_backwards=rank < 0, looks=looks or there.count))
    some = islice(matches, abs(rank) - 1, None)
    if count < 0:
        at = next(some, None)
        return (replies.null(state.protocol) if at is None else replies.integer(at)), UNCHANGED
    return replies.array([replies.integer(at) for at in islice(some, count or None)]), UNCHANGED


def _rank(text: str) -> int:
    rank = parse_integer(text)
    if rank < -INTEGER_MAX:
        return -1  # negating it overflows in C, so Redis returns the first match from the tail
    if not rank:
        raise CommandError(_ZERO)
    return rank


def _positive(text: str, name: str) -> int:
    number = integer(text)
    if number is None or number < 0:
        raise CommandError(f"ERR {name} can't be negative")
    return number


_READ: Final = (KeySpec("RO access"),)
_LOOK: Final = (KeySpec("RO"),)
_ADD: Final = (KeySpec("RW insert"),)
_PUT: Final = (KeySpec("RW update"),)
_DELETE: Final = (KeySpec("RW delete"),)
_TAKE: Final = (KeySpec("RW access delete"),)
_TAKE_COUNTED: Final = (KeySpec("RW access delete", are_counted=True),)
_MOVE: Final = (*_TAKE, KeySpec("RW insert", first=2))


LISTS: Final = (
    Command("lindex", 3, "readonly", "1.0.0", "The element with a number", lindex, _READ),
    Command("linsert", 5, "write denyoom", "2.2.0", "Put an element beside another", linsert, _ADD),
    Command("llen", 2, "readonly fast", "1.0.0", "How many elements there are", llen, _LOOK),
    Command("lmove", 5, "write denyoom", "6.2.0", "Move an element from one end to another", move, _MOVE),
    Command("lmpop", -4, "write movablekeys", "7.0.0", "Take from the first list there is", lmpop, _TAKE_COUNTED),
    Command("lpop", -2, "write fast", "1.0.0", "Take the first elements", pop, _TAKE),
    Command("lpos", -3, "readonly", "6.0.6", "Where an element is", lpos, _READ),
    Command("lpush", -3, "write denyoom fast", "1.0.0", "Put elements before all others", push, _ADD),
    Command("lpushx", -3, "write denyoom fast", "2.2.0", "The same, if there is such a list", push, _ADD),
    Command("lrange", 4, "readonly", "1.0.0", "A range of elements, by number", lrange, _READ),
    Command("lrem", 4, "write", "1.0.0", "Remove elements that are equal", lrem, _DELETE),
    Command("lset", 4, "write denyoom", "1.0.0", "Put an element in the place of another", lset, _PUT),
    Command("ltrim", 4, "write", "1.0.0", "Remove all but a range", ltrim, _DELETE),
    Command("rpop", -2, "write fast", "1.0.0", "Take the last elements", pop, _TAKE),
    Command("rpoplpush", 3, "write denyoom", "1.2.0", "Move the last element before all others", move, _MOVE),
    Command("rpush", -3, "write denyoom fast", "1.0.0", "Put elements behind all others", push, _ADD),
    Command("rpushx", -3, "write denyoom fast", "2.2.0", "The same, if there is such a list", push, _ADD),
)
