"""The rows of the commands on hashes."""

from typing import Final

from kvstore.commands import hashes, random_members, scan
from kvstore.execution.spec import Command, Keys

_READ: Final = (Keys("RO access"),)
_LOOK: Final = (Keys("RO"),)
_PUT: Final = (Keys("RW update"),)
_ADD: Final = (Keys("RW insert"),)
_CHANGE: Final = (Keys("RW access update"),)
_DELETE: Final = (Keys("RW delete"),)

HASHES: Final = (
    Command("hdel", -3, "write fast", "2.0.0", "Remove fields", hashes.hdel, _DELETE),
    Command("hexists", 3, "readonly fast", "2.0.0", "Whether there is such a field", hashes.hexists, _LOOK),
    Command("hget", 3, "readonly fast", "2.0.0", "What a field holds", hashes.hget, _READ),
    Command("hgetall", 2, "readonly", "2.0.0", "All fields, and what they hold", hashes.hgetall, _READ),
    Command("hincrby", 4, "write denyoom fast", "2.0.0", "Add to an integer in a field", hashes.hincrby, _CHANGE),
    Command("hincrbyfloat", 4, "write denyoom fast", "2.6.0", "Add to a number in it", hashes.hincrbyfloat, _CHANGE),
    Command("hkeys", 2, "readonly", "2.0.0", "The names of all fields", hashes.hkeys, _READ),
    Command("hlen", 2, "readonly fast", "2.0.0", "How many fields there are", hashes.hlen, _LOOK),
    Command("hmget", -3, "readonly fast", "2.0.0", "What several fields hold", hashes.hmget, _READ),
    Command("hmset", -4, "write denyoom fast", "2.0.0", "HSET that answers OK", hashes.hset, _PUT),
    Command("hrandfield", -2, "readonly", "6.2.0", "Some of the fields, by chance", random_members.hrandfield, _READ),
    Command("hscan", -3, "readonly", "2.8.0", "Go through the fields, some at a time", scan.hscan, _READ),
    Command("hset", -4, "write denyoom fast", "2.0.0", "Put texts into fields", hashes.hset, _PUT),
    Command("hsetnx", 4, "write denyoom fast", "2.0.0", "The same, if there is no such field", hashes.hsetnx, _ADD),
    Command("hstrlen", 3, "readonly fast", "3.2.0", "How long the text in a field is", hashes.hstrlen, _LOOK),
    Command("hvals", 2, "readonly", "2.0.0", "What all fields hold", hashes.hvals, _READ),
)
