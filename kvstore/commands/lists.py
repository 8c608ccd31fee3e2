"""Commands on lists: elements under a key, in the order in which they were put there."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kvstore.commands import x_commands_positions
from kvstore.commands.x_commands_sorted_popping import several
from kvstore.execution import collections, x_commands_long_answers
from kvstore.execution.collections import Holding
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, positive, whole, wrong_number
from kvstore.execution.ranges import numbers
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import Collection
from kvstore.keyspace.records import LIST
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import folded
from messages.snapshot import Change

_AT_ONCE: Final = 500
ENDS: Final = ("left", "right")


def elements(there: Collection, names: Iterable[str]) -> Iterator[str]:
    """What stands under these names, which are there."""
    return (there.get(name) or "" for name in names)


def ends(there: Collection, count: int, *, is_left: bool) -> list[str]:
    """The names of so many elements at one end, the outermost first."""
    size = there.count
    return there.order.between(0, count) if is_left else there.order.between(size - min(count, size), size)[::-1]


def added(there: Collection, words: Sequence[str], *, is_left: bool) -> dict[str, str]:
    """Elements at one end, by their new names, each behind the one before it."""
    outermost = ends(there, 1, is_left=is_left)
    by = -1 if is_left else 1
    start = x_commands_positions.step(outermost[0], by) if outermost else x_commands_positions.FIRST
    return {x_commands_positions.step(start, by * number): word for number, word in enumerate(words)}


def push(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LPUSH key element [element ...], and RPUSH; LPUSHX and RPUSHX, if there is such a key."""
    name, key, *words = arguments
    there = collections.look(state, key, LIST)
    if there.value is None and folded(name).endswith("x"):
        return ":0\r\n", UNCHANGED
    new = added(there.members, words, is_left=folded(name).startswith("l"))
    return replies.integer(there.members.count + len(new)), there.change(new)


def taken(there: Holding, count: int, *, is_left: bool) -> tuple[list[str], Sequence[Change]]:
    """So many elements from one end, the outermost first, and what changes with them."""
    names = ends(there.members, count, is_left=is_left)
    return list(elements(there.members, names)), tuple(there.less(names))


def pop(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LPOP key [count], and RPOP."""
    name, key, *options = arguments
    if len(options) > 1:
        raise wrong_number(folded(name))
    count = positive(options[0]) if options else 1
    there = collections.look(state, key, LIST)
    if there.value is None:
        return (replies.null_array if options else replies.null)(state.protocol), UNCHANGED
    words, changes = taken(there, count, is_left=folded(name) == "lpop")
    return x_commands_long_answers.array(map(replies.bulk, words)) if options else replies.bulk(words[0]), changes


def lmpop(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT count]: out of the first that is there."""
    keys, where, count = several(arguments[1:], ENDS)
    for key in keys:
        there = collections.look(state, key, LIST)
        if there.value is not None:
            words, changes = taken(there, count, is_left=where == "left")
            return replies.array([replies.bulk(key), x_commands_long_answers.array(map(replies.bulk, words))]), changes
    return replies.null_array(state.protocol), UNCHANGED


def llen(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LLEN key."""
    return replies.integer(collections.under(state, arguments[1], LIST).count), UNCHANGED


def lrange(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LRANGE key start stop."""
    _, key, start, stop = arguments
    first, last = whole(start), whole(stop)
    there = collections.under(state, key, LIST)
    names = there.order.between(*numbers(first, last, there.count))
    return x_commands_long_answers.array(map(replies.bulk, elements(there, names))), UNCHANGED


def ltrim(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LTRIM key start stop."""
    _, key, start, stop = arguments
    first, last = whole(start), whole(stop)
    there = collections.look(state, key, LIST)
    order, count = there.members.order, there.members.count
    first, end = numbers(first, last, count)
    gone = [*order.between(0, first), *order.between(end, count)] if first < end else order.between(0, count)
    return OK, there.less(gone)


def _at(there: Collection, index: int) -> str | None:
    """The name of the element with that number; negative ones count from the end."""
    number = index + there.count if index < 0 else index
    return there.order.between(number, number + 1)[0] if 0 <= number < there.count else None


def lindex(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LINDEX key index."""
    _, key, index = arguments
    there = collections.under(state, key, LIST)
    name = _at(there, whole(index)) if there.count else None
    return replies.bulk_or_null(None if name is None else there.get(name), state.protocol), UNCHANGED


def lset(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LSET key index element."""
    _, key, index, word = arguments
    there = collections.look(state, key, LIST)
    if there.value is None:
        raise Refusal("ERR no such key")
    name = _at(there.members, whole(index))
    if name is None:
        raise Refusal("ERR index out of range")
    return OK, there.change({name: word})


def found(there: Collection, word: str, *, is_backwards: bool, looks: int) -> Iterator[tuple[int, str]]:
    """Where a word is, by number and name, among so many elements from one end; they are looked at some at a time."""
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


def linsert(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LINSERT key BEFORE | AFTER pivot element."""
    _, key, where, pivot, word = arguments
    if folded(where) not in {"before", "after"}:
        raise Refusal(SYNTAX)
    there = collections.look(state, key, LIST)
    if there.value is None:
        return ":0\r\n", UNCHANGED
    members, is_before = there.members, folded(where) == "before"
    number, name = next(found(members, pivot, is_backwards=False, looks=members.count), (-1, ""))
    if number < 0:
        return ":-1\r\n", UNCHANGED
    other = _at(members, number - 1) if is_before and number else None if is_before else _at(members, number + 1)
    if other is None:
        new = x_commands_positions.step(name, -1 if is_before else 1)
    else:
        new = x_commands_positions.between(*sorted((name, other)), leaves_room_above=is_before)
    return replies.integer(members.count + 1), there.change({new: word})


def lrem(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LREM key count element: so many from the beginning, or, if it is negative, from the end; 0: all."""
    _, key, amount, word = arguments
    count = whole(amount)
    there = collections.look(state, key, LIST)
    all_found = found(there.members, word, is_backwards=count < 0, looks=there.members.count)
    gone = [name for _, (_, name) in zip(range(abs(count) or there.members.count), all_found, strict=False)]
    return replies.integer(len(gone)), there.less(gone)


def move(state: State, arguments: tuple[str, ...]) -> Outcome:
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
    """Whether an element is taken from the left, and put to the left."""
    if not words:
        return False, True
    if any(folded(word) not in ENDS for word in words):
        raise Refusal(SYNTAX)
    return folded(words[0]) == "left", folded(words[1]) == "left"
