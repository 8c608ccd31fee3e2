"""The rows of the commands on sets."""

from typing import Final

from kvstore.commands import random_members, scan, sets, x_commands_combining
from kvstore.execution.spec import Command, Keys

_READ: Final = (Keys("RO access"),)
_READ_ALL: Final = (Keys("RO access", last=-1),)
_READ_COUNTED: Final = (Keys("RO access", are_counted=True),)
_LOOK: Final = (Keys("RO"),)
_ADD: Final = (Keys("RW insert"),)
_DELETE: Final = (Keys("RW delete"),)
_TAKE: Final = (Keys("RW access delete"),)
_MOVE: Final = (*_TAKE, Keys("RW insert", first=2))
_SOURCES: Final = Keys("RO access", first=2, last=-1)
_STORE: Final = (Keys("OW update"), _SOURCES)
_UPDATE: Final = (Keys("RW update"), _SOURCES)

SETS: Final = (
    Command("sadd", -3, "write denyoom fast", "1.0.0", "Add members", sets.sadd, _ADD),
    Command("scard", 2, "readonly fast", "1.0.0", "How many members there are", sets.scard, _LOOK),
    Command("sdiff", -2, "readonly", "1.0.0", "What is in the first set alone", x_commands_combining.sdiff, _READ_ALL),
    Command(
        "sdiffstore", -3, "write denyoom", "1.0.0", "Keep that under a key", x_commands_combining.sdiffstore, _STORE
    ),
    Command("sinter", -2, "readonly", "1.0.0", "What is in all of these sets", x_commands_combining.sinter, _READ_ALL),
    Command(
        "sintercard",
        -3,
        "readonly movablekeys",
        "7.0.0",
        "How much that is",
        x_commands_combining.sintercard,
        _READ_COUNTED,
    ),
    Command(
        "sinterstore", -3, "write denyoom", "1.0.0", "Keep that under a key", x_commands_combining.sinterstore, _UPDATE
    ),
    Command("sismember", 3, "readonly fast", "1.0.0", "Whether there is such a member", sets.sismember, _LOOK),
    Command("smembers", 2, "readonly", "1.0.0", "All members", sets.smembers, _READ),
    Command("smismember", -3, "readonly fast", "6.2.0", "Which of these there are", sets.smismember, _READ),
    Command("smove", 4, "write fast", "1.0.0", "Move a member to another set", sets.smove, _MOVE),
    Command("spop", -2, "write fast", "1.0.0", "Some of the members, which are removed", random_members.spop, _TAKE),
    Command(
        "srandmember", -2, "readonly", "1.0.0", "Some of the members, by chance", random_members.srandmember, _READ
    ),
    Command("srem", -3, "write fast", "1.0.0", "Remove members", sets.srem, _DELETE),
    Command("sscan", -3, "readonly", "2.8.0", "Go through the members, some at a time", scan.sscan, _READ),
    Command("sunion", -2, "readonly", "1.0.0", "What is in any of these sets", x_commands_combining.sunion, _READ_ALL),
    Command(
        "sunionstore", -3, "write denyoom", "1.0.0", "Keep that under a key", x_commands_combining.sunionstore, _STORE
    ),
)
