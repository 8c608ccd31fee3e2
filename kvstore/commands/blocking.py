"""Blocking list and sorted set commands, such as `BLPOP`.

A handler pops if data is available. Otherwise it sets `context.blocked` and returns a null reply, which is used only
inside transactions and scripts, where commands never block.
"""

from typing import Final

from kvstore.commands import lists, sorted_sets
from kvstore.execution import blocking, collections
from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.context import ExecutionContext
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.records import LIST, SORTED_SET
from kvstore.resp import replies
from kvstore.resp.text import ascii_lower

_FOR_EVER: Final = "0"


def _waits(state: ExecutionContext, waits: BlockedCommand) -> Outcome:
    state.blocked = waits
    return replies.null_array(state.protocol), UNCHANGED


def pop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BLPOP key [key ...] timeout, and BRPOP."""
    name, *keys, timeout = arguments
    blocking.milliseconds(timeout)
    for key in keys:
        there = collections.look(state, key, LIST)
        if there.value is not None:
            words, changes = lists.taken(there, 1, is_left=ascii_lower(name) == "blpop")
            return replies.array([replies.bulk(key), replies.bulk(words[0])]), changes
    return _waits(state, BlockedCommand(arguments, tuple(keys), LIST, (name,), (_FOR_EVER,)))


def zpop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BZPOPMIN key [key ...] timeout, and BZPOPMAX."""
    name, *keys, timeout = arguments
    blocking.milliseconds(timeout)
    for key in keys:
        there = collections.look(state, key, SORTED_SET)
        if there.value is not None:
            pairs, changes = sorted_sets.taken(there, 1, is_greatest=ascii_lower(name) == "bzpopmax")
            return replies.array([replies.bulk(key), *sorted_sets.told(pairs[0], state.protocol)]), changes
    return _waits(state, BlockedCommand(arguments, tuple(keys), SORTED_SET, (name,), (_FOR_EVER,)))


def move(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout, and BRPOPLPUSH source destination timeout."""
    name, source, *rest, timeout = arguments
    lists.both_sides(rest[1:])
    blocking.milliseconds(timeout)
    if collections.look(state, source, LIST).value is not None:
        return lists.move(state, arguments[:-1])
    _waits(state, BlockedCommand(arguments, (source,), LIST, (name,), (*rest, _FOR_EVER)))
    return replies.null(state.protocol), UNCHANGED


def mpop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BLMPOP timeout numkeys key [key ...] LEFT | RIGHT [COUNT count], and BZMPOP with MIN | MAX."""
    name, timeout, *rest = arguments
    is_list = ascii_lower(name) == "blmpop"
    keys, where, count = collections.parse_mpop(tuple(rest), lists.ENDS if is_list else sorted_sets.ENDS)
    blocking.milliseconds(timeout)
    answer, changes = (lists.lmpop if is_list else sorted_sets.zmpop)(state, (name, *rest))
    if answer != replies.null_array(state.protocol):
        return answer, changes
    again = (where, "COUNT", str(count))
    return _waits(
        state, BlockedCommand(arguments, keys, LIST if is_list else SORTED_SET, (name, _FOR_EVER, "1"), again)
    )


_WAITS: Final = "blocking"
_TAKE: Final = (KeySpec("RW access delete"),)
_MOVE: Final = (*_TAKE, KeySpec("RW insert", first=2))
_TAKE_FROM_ALL: Final = (KeySpec("RW access delete", last=-2),)
_TAKE_COUNTED_SECOND: Final = (KeySpec("RW access delete", first=2, are_counted=True),)
_BLOCKING: Final = "write blocking"
_MOVING: Final = "write denyoom blocking"
_BLOCKING_FAST: Final = "write blocking fast"

BLOCKING_LISTS: Final = (
    Command("blmove", 6, _MOVING, "6.2.0", "LMOVE, which waits for an element", move, _MOVE, _WAITS),
    Command(
        "blmpop",
        -5,
        "write blocking movablekeys",
        "7.0.0",
        "LMPOP, which waits",
        mpop,
        _TAKE_COUNTED_SECOND,
        _WAITS,
    ),
    Command("blpop", -3, _BLOCKING, "2.0.0", "LPOP of several, which waits", pop, _TAKE_FROM_ALL, _WAITS),
    Command("brpop", -3, _BLOCKING, "2.0.0", "RPOP of several, which waits", pop, _TAKE_FROM_ALL, _WAITS),
    Command("brpoplpush", 4, _MOVING, "2.2.0", "RPOPLPUSH, which waits", move, _MOVE, _WAITS),
)

BLOCKING_SORTED_SETS: Final = (
    Command(
        "bzmpop",
        -5,
        "write blocking movablekeys",
        "7.0.0",
        "ZMPOP, which waits",
        mpop,
        _TAKE_COUNTED_SECOND,
        _WAITS,
    ),
    Command("bzpopmax", -3, _BLOCKING_FAST, "5.0.0", "ZPOPMAX of several, which waits", zpop, _TAKE_FROM_ALL, _WAITS),
    Command("bzpopmin", -3, _BLOCKING_FAST, "5.0.0", "ZPOPMIN of several, which waits", zpop, _TAKE_FROM_ALL, _WAITS),
)
