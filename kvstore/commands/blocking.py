"""Blocking list and sorted set commands, such as `BLPOP`.

A handler pops if data is available. Otherwise it sets `context.blocked` and returns a null reply, which is used only
inside transactions and scripts, where commands never block.
"""

from typing import Final

from kvstore.commands import lists, sorted_sets
from kvstore.execution import blocking, collections
from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.context import ExecutionContext
from kvstore.execution.key_specs import MOVE
from kvstore.execution.notifications import emits, popped
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.records import LIST, SORTED_SET
from protocol.resp import replies
from protocol.resp.text import ascii_lower


def _block(context: ExecutionContext, blocked: BlockedCommand) -> Outcome:
    context.blocked = blocked
    return replies.null_array(context.protocol), UNCHANGED


def pop(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BLPOP key [key ...] timeout, and BRPOP."""
    name, *keys, timeout = arguments
    blocking.parse_timeout_ms(timeout)
    for key in keys:
        collection = collections.for_update(context, key, LIST)
        if collection.value is not None:
            words, changes = lists.pop_elements(collection, 1, is_left=ascii_lower(name) == "blpop")
            return replies.array([replies.bulk(key), replies.bulk(words[0])]), changes
    return _block(context, BlockedCommand(arguments, tuple(keys), LIST))


def zpop(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BZPOPMIN key [key ...] timeout, and BZPOPMAX."""
    name, *keys, timeout = arguments
    blocking.parse_timeout_ms(timeout)
    for key in keys:
        collection = collections.for_update(context, key, SORTED_SET)
        if collection.value is not None:
            pairs, changes = sorted_sets.pop_members(collection, 1, is_greatest=ascii_lower(name) == "bzpopmax")
            return replies.array([replies.bulk(key), *sorted_sets.encode_pair(pairs[0], context.protocol)]), changes
    return _block(context, BlockedCommand(arguments, tuple(keys), SORTED_SET))


def move(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout, and BRPOPLPUSH source destination timeout."""
    _, source, *rest, timeout = arguments
    lists.parse_directions(rest[1:])
    blocking.parse_timeout_ms(timeout)
    if collections.for_update(context, source, LIST).value is not None:
        return lists.move(context, arguments[:-1])
    _block(context, BlockedCommand(arguments, (source,), LIST))
    return replies.null(context.protocol), UNCHANGED


def mpop(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """BLMPOP timeout numkeys key [key ...] LEFT | RIGHT [COUNT count], and BZMPOP with MIN | MAX."""
    name, timeout, *rest = arguments
    is_list = ascii_lower(name) == "blmpop"
    keys, _, _ = collections.parse_mpop(tuple(rest), lists.ENDS if is_list else sorted_sets.ENDS)
    blocking.parse_timeout_ms(timeout)
    reply, changes = (lists.lmpop if is_list else sorted_sets.zmpop)(context, (name, *rest))
    if reply != replies.null_array(context.protocol):
        return reply, changes
    return _block(context, BlockedCommand(arguments, keys, LIST if is_list else SORTED_SET))


_CATEGORY: Final = "blocking"
_POP_ANY: Final = (KeySpec("RW access delete", last=-2),)
_MPOP: Final = (KeySpec("RW access delete", first=2, are_counted=True),)
_BLOCKING: Final = "write blocking"
_MOVING: Final = "write denyoom blocking"
_BLOCKING_FAST: Final = "write blocking fast"

BLOCKING_LISTS: Final = (
    Command("blmove", 6, _MOVING, "6.2.0", "Move an element between lists, or block", move, MOVE, _CATEGORY,
            events=lists.move_events),
    Command("blmpop", -5, "write blocking movablekeys", "7.0.0", "Pop elements from one of several lists, or block",
            mpop, _MPOP, _CATEGORY, events=popped),
    Command("blpop", -3, _BLOCKING, "2.0.0", "Pop a list's first element, or block", pop, _POP_ANY, _CATEGORY,
            events=emits("l", "lpop")),
    Command("brpop", -3, _BLOCKING, "2.0.0", "Pop a list's last element, or block", pop, _POP_ANY, _CATEGORY,
            events=emits("l", "rpop")),
    Command("brpoplpush", 4, _MOVING, "2.2.0", "Move a list's tail to a list's head, or block", move, MOVE, _CATEGORY,
            events=lists.move_events),
)  # fmt: skip

BLOCKING_SORTED_SETS: Final = (
    Command("bzmpop", -5, "write blocking movablekeys", "7.0.0",
            "Pop members from one of several sorted sets, or block", mpop, _MPOP, _CATEGORY, events=popped),
    Command("bzpopmax", -3, _BLOCKING_FAST, "5.0.0", "Pop the highest-scoring member, or block", zpop, _POP_ANY,
            _CATEGORY, events=emits("z", "zpopmax")),
    Command("bzpopmin", -3, _BLOCKING_FAST, "5.0.0", "Pop the lowest-scoring member, or block", zpop, _POP_ANY,
            _CATEGORY, events=emits("z", "zpopmin")),
)  # fmt: skip
