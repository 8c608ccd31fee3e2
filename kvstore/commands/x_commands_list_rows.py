"""The rows of the commands on lists."""

from typing import Final

from kvstore.commands import blocking, lists, x_commands_list_search
from kvstore.execution.spec import Command, Keys

_READ: Final = (Keys("RO access"),)
_WAITS: Final = "blocking"
_LOOK: Final = (Keys("RO"),)
_ADD: Final = (Keys("RW insert"),)
_PUT: Final = (Keys("RW update"),)
_DELETE: Final = (Keys("RW delete"),)
_TAKE: Final = (Keys("RW access delete"),)
_TAKE_COUNTED: Final = (Keys("RW access delete", are_counted=True),)
_MOVE: Final = (*_TAKE, Keys("RW insert", first=2))

_TAKE_FROM_ALL: Final = (Keys("RW access delete", last=-2),)
_TAKE_COUNTED_SECOND: Final = (Keys("RW access delete", first=2, are_counted=True),)
_BLOCKING: Final = "write blocking"
_MOVING: Final = "write denyoom blocking"

LISTS: Final = (
    Command("blmove", 6, _MOVING, "6.2.0", "LMOVE, which waits for an element", blocking.move, _MOVE, _WAITS),
    Command(
        "blmpop",
        -5,
        "write blocking movablekeys",
        "7.0.0",
        "LMPOP, which waits",
        blocking.mpop,
        _TAKE_COUNTED_SECOND,
        _WAITS,
    ),
    Command("blpop", -3, _BLOCKING, "2.0.0", "LPOP of several, which waits", blocking.pop, _TAKE_FROM_ALL, _WAITS),
    Command("brpop", -3, _BLOCKING, "2.0.0", "RPOP of several, which waits", blocking.pop, _TAKE_FROM_ALL, _WAITS),
    Command("brpoplpush", 4, _MOVING, "2.2.0", "RPOPLPUSH, which waits", blocking.move, _MOVE, _WAITS),
    Command("lindex", 3, "readonly", "1.0.0", "The element with a number", lists.lindex, _READ),
    Command("linsert", 5, "write denyoom", "2.2.0", "Put an element beside another", lists.linsert, _ADD),
    Command("llen", 2, "readonly fast", "1.0.0", "How many elements there are", lists.llen, _LOOK),
    Command("lmove", 5, "write denyoom", "6.2.0", "Move an element from one end to another", lists.move, _MOVE),
    Command("lmpop", -4, "write movablekeys", "7.0.0", "Take from the first list there is", lists.lmpop, _TAKE_COUNTED),
    Command("lpop", -2, "write fast", "1.0.0", "Take the first elements", lists.pop, _TAKE),
    Command("lpos", -3, "readonly", "6.0.6", "Where an element is", x_commands_list_search.lpos, _READ),
    Command("lpush", -3, "write denyoom fast", "1.0.0", "Put elements before all others", lists.push, _ADD),
    Command("lpushx", -3, "write denyoom fast", "2.2.0", "The same, if there is such a list", lists.push, _ADD),
    Command("lrange", 4, "readonly", "1.0.0", "A range of elements, by number", lists.lrange, _READ),
    Command("lrem", 4, "write", "1.0.0", "Remove elements that are equal", lists.lrem, _DELETE),
    Command("lset", 4, "write denyoom", "1.0.0", "Put an element in the place of another", lists.lset, _PUT),
    Command("ltrim", 4, "write", "1.0.0", "Remove all but a range", lists.ltrim, _DELETE),
    Command("rpop", -2, "write fast", "1.0.0", "Take the last elements", lists.pop, _TAKE),
    Command("rpoplpush", 3, "write denyoom", "1.2.0", "Move the last element before all others", lists.move, _MOVE),
    Command("rpush", -3, "write denyoom fast", "1.0.0", "Put elements behind all others", lists.push, _ADD),
    Command("rpushx", -3, "write denyoom fast", "2.2.0", "The same, if there is such a list", lists.push, _ADD),
)
