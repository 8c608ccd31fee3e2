"""The rows of the commands on strings."""

from typing import Final

from kvstore.commands import strings, x_commands_parts, x_commands_setting
from kvstore.execution import long_double
from kvstore.execution.spec import Command, Keys

_READ: Final = (Keys("RO access"),)
_READ_ALL: Final = (Keys("RO access", last=-1),)
_LENGTH: Final = (Keys("RO"),)
_CHANGE: Final = (Keys("RW access update"),)
_REPLACE: Final = (Keys("OW update"),)
_REPLACE_ALL: Final = (Keys("OW update", last=-1, step=2),)
_ADD: Final = (Keys("OW insert"),)
_ADD_ALL: Final = (Keys("OW insert", last=-1, step=2),)
_APPEND: Final = (Keys("RW insert"),)
_DELETE: Final = (Keys("RW access delete"),)
_WRITE_OVER: Final = (Keys("RW update"),)
_SET: Final = (Keys("RW access update variable_flags"),)

STRINGS: Final = (
    Command("append", 3, "write denyoom fast", "2.0.0", "Add to the end of a string", x_commands_parts.append, _APPEND),
    Command("decr", 2, "write denyoom fast", "1.0.0", "Subtract 1 from an integer", strings.decr, _CHANGE),
    Command("decrby", 3, "write denyoom fast", "1.0.0", "Subtract from an integer", strings.decrby, _CHANGE),
    Command("get", 2, "readonly fast", "1.0.0", "The string under a key", strings.get, _READ),
    Command(
        "getdel",
        2,
        "write fast",
        "6.2.0",
        "The string under a key, which is removed",
        x_commands_setting.getdel,
        _DELETE,
    ),
    Command(
        "getex",
        -2,
        "write fast",
        "6.2.0",
        "The string under a key, and set when it ends",
        x_commands_setting.getex,
        _CHANGE,
    ),
    Command("getrange", 4, "readonly", "2.4.0", "A part of a string", x_commands_parts.getrange, _READ),
    Command(
        "getset",
        3,
        "write denyoom fast",
        "1.0.0",
        "Put a string in the place of another",
        x_commands_setting.getset,
        _CHANGE,
    ),
    Command("incr", 2, "write denyoom fast", "1.0.0", "Add 1 to an integer", strings.incr, _CHANGE),
    Command("incrby", 3, "write denyoom fast", "1.0.0", "Add to an integer", strings.incrby, _CHANGE),
    Command("incrbyfloat", 3, "write denyoom fast", "2.6.0", "Add to a number", long_double.incrbyfloat, _CHANGE),
    Command("mget", -2, "readonly fast", "1.0.0", "The strings under several keys", strings.mget, _READ_ALL),
    Command(
        "mset", -3, "write denyoom", "1.0.1", "Put strings under several keys", x_commands_setting.mset, _REPLACE_ALL
    ),
    Command(
        "msetnx",
        -3,
        "write denyoom",
        "1.0.1",
        "The same, if there is none of them",
        x_commands_setting.msetnx,
        _ADD_ALL,
    ),
    Command("psetex", 4, "write denyoom", "2.6.0", "SET with PX", x_commands_setting.psetex, _REPLACE),
    Command("set", -3, "write denyoom", "1.0.0", "Put a string under a key", x_commands_setting.set_, _SET),
    Command("setex", 4, "write denyoom", "2.0.0", "SET with EX", x_commands_setting.setex, _REPLACE),
    Command("setnx", 3, "write denyoom fast", "1.0.0", "SET with NX", x_commands_setting.setnx, _ADD),
    Command(
        "setrange", 4, "write denyoom", "2.2.0", "Write over a part of a string", x_commands_parts.setrange, _WRITE_OVER
    ),
    Command("strlen", 2, "readonly fast", "2.2.0", "How long a string is", strings.strlen, _LENGTH),
    Command("substr", 4, "readonly", "1.0.0", "GETRANGE, by its old name", x_commands_parts.getrange, _READ),
)
