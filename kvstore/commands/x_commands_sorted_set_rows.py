"""The rows of the commands on sorted sets."""

from typing import Final

from kvstore.commands import (
    blocking,
    random_members,
    scan,
    sorted_sets,
    x_commands_sorted_combining,
    x_commands_sorted_popping,
    x_commands_sorted_ranges,
)
from kvstore.execution.spec import Command, Keys

_READ: Final = (Keys("RO access"),)
_READ_COUNTED: Final = (Keys("RO access", are_counted=True),)
_WAITS: Final = "blocking"
_LOOK: Final = (Keys("RO"),)
_PUT: Final = (Keys("RW update"),)
_CHANGE: Final = (Keys("RW access update"),)
_DELETE: Final = (Keys("RW delete"),)
_TAKE: Final = (Keys("RW access delete"),)
_TAKE_COUNTED: Final = (Keys("RW access delete", are_counted=True),)
_STORE: Final = (Keys("OW update"), Keys("RO access", first=2))
_STORE_COUNTED: Final = (Keys("OW update"), Keys("RO access", first=2, are_counted=True))
_COUNTED: Final = "readonly movablekeys"
_STORING: Final = "write denyoom movablekeys"

_of, _in, _out, _combined = (
    sorted_sets,
    x_commands_sorted_ranges,
    x_commands_sorted_popping,
    x_commands_sorted_combining,
)

_TAKE_FROM_ALL: Final = (Keys("RW access delete", last=-2),)
_TAKE_COUNTED_SECOND: Final = (Keys("RW access delete", first=2, are_counted=True),)
_BLOCKING: Final = "write blocking fast"

SORTED_SETS: Final = (
    Command(
        "bzmpop",
        -5,
        "write blocking movablekeys",
        "7.0.0",
        "ZMPOP, which waits",
        blocking.mpop,
        _TAKE_COUNTED_SECOND,
        _WAITS,
    ),
    Command(
        "bzpopmax", -3, _BLOCKING, "5.0.0", "ZPOPMAX of several, which waits", blocking.zpop, _TAKE_FROM_ALL, _WAITS
    ),
    Command(
        "bzpopmin", -3, _BLOCKING, "5.0.0", "ZPOPMIN of several, which waits", blocking.zpop, _TAKE_FROM_ALL, _WAITS
    ),
    Command("zadd", -4, "write denyoom fast", "1.2.0", "Add members, or change their scores", _of.zadd, _PUT),
    Command("zcard", 2, "readonly fast", "1.2.0", "How many members there are", _of.zcard, _LOOK),
    Command("zcount", 4, "readonly fast", "2.0.0", "How many there are in a range of scores", _in.zcount, _READ),
    Command("zdiff", -3, _COUNTED, "6.2.0", "What is in the first set alone", _combined.combine, _READ_COUNTED),
    Command("zdiffstore", -4, _STORING, "6.2.0", "Keep that under a key", _combined.store, _STORE_COUNTED),
    Command("zincrby", 4, "write denyoom fast", "1.2.0", "Add to a score", _of.zadd, _CHANGE),
    Command("zinter", -3, _COUNTED, "6.2.0", "What is in all of these sets", _combined.combine, _READ_COUNTED),
    Command("zintercard", -3, _COUNTED, "7.0.0", "How much that is", _combined.zintercard, _READ_COUNTED),
    Command("zinterstore", -4, _STORING, "2.0.0", "Keep what is in all of them", _combined.store, _STORE_COUNTED),
    Command("zlexcount", 4, "readonly fast", "2.8.9", "How many there are in a range of names", _in.zcount, _READ),
    Command("zmpop", -4, "write movablekeys", "7.0.0", "Take from the first set there is", _out.zmpop, _TAKE_COUNTED),
    Command("zmscore", -3, "readonly fast", "6.2.0", "The scores of several members", _of.zmscore, _READ),
    Command("zpopmax", -2, "write fast", "5.0.0", "Take the greatest scores", _out.zpop, _TAKE),
    Command("zpopmin", -2, "write fast", "5.0.0", "Take the least scores", _out.zpop, _TAKE),
    Command(
        "zrandmember", -2, "readonly", "6.2.0", "Some of the members, by chance", random_members.zrandmember, _READ
    ),
    Command("zrange", -4, "readonly", "1.2.0", "A range, by number, score or name", _in.zrange, _READ),
    Command("zrangebylex", -4, "readonly", "2.8.9", "ZRANGE with BYLEX", _in.zrange, _READ),
    Command("zrangebyscore", -4, "readonly", "1.0.5", "ZRANGE with BYSCORE", _in.zrange, _READ),
    Command("zrangestore", -5, "write denyoom", "6.2.0", "Keep a range under a key", _in.zrangestore, _STORE),
    Command("zrank", -3, "readonly fast", "2.0.0", "How many have a lesser score", _of.zrank, _READ),
    Command("zrem", -3, "write fast", "1.2.0", "Remove members", _of.zrem, _DELETE),
    Command("zremrangebylex", 4, "write", "2.8.9", "Remove a range of names", _in.zremrange, _DELETE),
    Command("zremrangebyrank", 4, "write", "2.0.0", "Remove a range of numbers", _in.zremrange, _DELETE),
    Command("zremrangebyscore", 4, "write", "1.2.0", "Remove a range of scores", _in.zremrange, _DELETE),
    Command("zrevrange", -4, "readonly", "1.2.0", "ZRANGE with REV", _in.zrange, _READ),
    Command("zrevrangebylex", -4, "readonly", "2.8.9", "ZRANGE with BYLEX and REV", _in.zrange, _READ),
    Command("zrevrangebyscore", -4, "readonly", "2.2.0", "ZRANGE with BYSCORE and REV", _in.zrange, _READ),
    Command("zrevrank", -3, "readonly fast", "2.0.0", "How many have a greater score", _of.zrank, _READ),
    Command("zscan", -3, "readonly", "2.8.0", "Go through the members, some at a time", scan.zscan, _READ),
    Command("zscore", 3, "readonly fast", "1.2.0", "The score of a member", _of.zscore, _READ),
    Command("zunion", -3, _COUNTED, "6.2.0", "What is in any of these sets", _combined.combine, _READ_COUNTED),
    Command("zunionstore", -4, _STORING, "2.0.0", "Keep that under a key", _combined.store, _STORE_COUNTED),
)
