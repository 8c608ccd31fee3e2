"""The rows of the commands on keys and databases."""

from typing import Final

from kvstore.commands import expire, keys, scan, x_commands_databases, x_commands_names
from kvstore.execution.spec import Command, Keys

_READ: Final = (Keys("RO access"),)
_LOOK: Final = (Keys("RO"),)
_SECOND: Final = (Keys("RO", first=2),)
_LOOK_ALL: Final = (Keys("RO", last=-1),)
_DELETE_ALL: Final = (Keys("RM delete", last=-1),)
_END: Final = (Keys("RW update"),)
_MOVE: Final = (Keys("RW access delete"), Keys("OW update", first=2))
_MOVE_TO_NEW: Final = (Keys("RW access delete"), Keys("OW insert", first=2))
_FLUSH: Final = "keyspace dangerous"
_COPY: Final = (Keys("RO access"), Keys("OW update", first=2))

_OBJECT: Final = (
    Command("object|encoding", 3, "readonly", "2.2.3", "How Redis would keep it", x_commands_names.encoding, _SECOND),
)

KEYS: Final = (
    Command("copy", -3, "write denyoom", "6.2.0", "Put the same under another key", x_commands_names.copy, _COPY),
    Command("del", -2, "write", "1.0.0", "Remove keys", keys.delete, _DELETE_ALL),
    Command("exists", -2, "readonly fast", "1.0.0", "How many of these keys there are", keys.exists, _LOOK_ALL),
    Command("expire", -3, "write fast", "1.0.0", "End a key in so many seconds", expire.expire, _END),
    Command("expireat", -3, "write fast", "1.2.0", "End a key at that second since 1970", expire.expire, _END),
    Command("expiretime", 2, "readonly fast", "7.0.0", "The second at which a key ends", expire.expiretime, _READ),
    Command("keys", 2, "readonly", "1.0.0", "All keys that match a pattern", keys.keys, categories="dangerous"),
    Command("object", -2, "", "2.2.3", "What concerns the inside of a server", subcommands=_OBJECT),
    Command("persist", 2, "write fast", "2.2.0", "Let a key stay for good", expire.persist, _END),
    Command("pexpire", -3, "write fast", "2.6.0", "End a key in so many milliseconds", expire.expire, _END),
    Command("pexpireat", -3, "write fast", "2.6.0", "End a key at that millisecond", expire.expire, _END),
    Command("pexpiretime", 2, "readonly fast", "7.0.0", "When it ends, in milliseconds", expire.pexpiretime, _READ),
    Command("pttl", 2, "readonly fast", "2.6.0", "In how many milliseconds a key ends", expire.pttl, _READ),
    Command("randomkey", 1, "readonly", "1.0.0", "One of all keys", x_commands_names.randomkey),
    Command("rename", 3, "write", "1.0.0", "Give a key another name", x_commands_names.rename, _MOVE),
    Command(
        "renamenx",
        3,
        "write fast",
        "1.0.0",
        "The same, if there is no such key",
        x_commands_names.renamenx,
        _MOVE_TO_NEW,
    ),
    Command("scan", -2, "readonly", "2.8.0", "Go through the keys, some at a time", scan.scan),
    Command("touch", -2, "readonly fast", "3.2.1", "EXISTS, by another name", keys.exists, _LOOK_ALL),
    Command("ttl", 2, "readonly fast", "1.0.0", "In how many seconds a key ends", expire.ttl, _READ),
    Command("type", 2, "readonly fast", "1.0.0", "What is under a key", keys.type_, _LOOK),
    Command("unlink", -2, "write fast", "4.0.0", "Remove keys, like DEL", keys.delete, _DELETE_ALL),
)

DATABASES: Final = (
    Command(
        "dbsize",
        1,
        "readonly fast",
        "1.0.0",
        "How many keys there are",
        x_commands_databases.dbsize,
        categories="keyspace",
    ),
    Command("flushall", -1, "write", "1.0.0", "Remove all keys", x_commands_databases.flushall, categories=_FLUSH),
    Command(
        "flushdb",
        -1,
        "write",
        "1.0.0",
        "Remove all keys of a database",
        x_commands_databases.flushdb,
        categories=_FLUSH,
    ),
    Command("time", 1, "loading stale fast", "2.6.0", "What time it is for the leader", x_commands_databases.time),
)
