"""What the records of the keys say, and how they are named.

| name | says |
|---|---|
| `g/3` | the generation of database 3, when it is not 0: emptying a database begins the next one |
| `k/3.0/greeting` | the key `greeting` in database 3, generation 0: `s1234:1767225600000:hello` |
| `k/3.0/user` | the key `user`, a hash: `h1236::1235.0`; what it has belongs to the owner `1235.0` |
| `m/3.0/1235.0/name` | the field `name` of whatever key refers to that owner: `Ann` |
| `m/3.0/z1240.0/Ann` | the member `Ann` of a sorted set, whose owner begins with `z`: its score, `1.5` |
| `m/3.0/l1241.0/8000000000000000` | an element of a list, whose owner begins with `l`; names are in its order |
| `o/notify-keyspace-events` | a setting that is the same for all nodes |
| `l/e0e1...` | a script in Lua, by its SHA-1: `r17:return 1`; `l` for one that was loaded, `r` for one that was run |
| `a/ann` | what the user `ann` may, and the passwords: see `users` |

A key's record says its type (`s` for a string, `h` for a hash, `u` for a set, which has no order, `z` for a sorted set,
`l` for a list), the number of its last change, when it ends (milliseconds since 1970; nothing when it does not), and
its data. The number is the index of the log entry that holds the change. What an entry changes several times has one
number: `WATCH` is answered when its entry is committed, and so holds what is there at the entry's end.

The data of all but strings is an owner, which is given to a key when it is made, and never again. Fields, members and
elements are records of their own, those of a set say nothing. Whatever changes one of them changes the key's record,
too. What belongs to an owner that no key refers to is left over, like all of a former generation: it means nothing, and
goes by and by.

`g/` sorts before `k/`, and this before `m/`: whoever takes records in the order of their names knows a generation
before its keys, and keys before what they have.
"""

from typing import Final, NamedTuple

DATABASES: Final = 16
KEY_BYTES_MAX: Final = 64 * 1024
VALUE_BYTES_MAX: Final = 8 * 2**20
GENERATION: Final = "g/"
KEY: Final = "k/"
SCRIPT: Final = "l/"
USER: Final = "a/"
MEMBER: Final = "m/"
SETTING: Final = "o/"
"""Begins the record of a setting that is the same for all nodes."""
MESSAGE: Final = "p/"
"""Begins what is no record, but a message to whoever listens: `p/0/news`, the first one of an entry, to `news`."""
STRING: Final = "s"
HASH: Final = "h"
SET: Final = "u"
SORTED_SET: Final = "z"
LIST: Final = "l"
TYPES: Final = {STRING: "string", HASH: "hash", SET: "set", SORTED_SET: "zset", LIST: "list"}
"""What clients call the types."""


class Value(NamedTuple):
    """What a key's record says."""

    type: str
    number: str
    expires_at_ms: int | None
    data: str


def generation_name(db: int) -> str:
    """The name of the record of a database's generation."""
    return f"{GENERATION}{db}"


def prefix(db: int, generation: int) -> str:
    """What the names of the records of all keys of a database begin with."""
    return f"{KEY}{db}.{generation}/"


def members_prefix(db: int, generation: int) -> str:
    """The same for the fields and members that these have."""
    return f"{MEMBER}{db}.{generation}/"


def database_of(name: str) -> int:
    """The database that a key's or a member's record belongs to."""
    return int(name[len(KEY) : name.index(".")])


def member_of(name: str) -> tuple[str, str]:
    """The owner and the member that a record is about."""
    _, _, collection_id, member = name.split("/", 3)
    return collection_id, member


def collection_id_of(content: str) -> str:
    """What the record of a key refers to that is no string."""
    return content[content.rindex(":") + 1 :]


def expiry_of(content: str) -> int | None:
    """When a key ends, without touching its data, which may be long."""
    start = content.index(":") + 1
    return None if content[start] == ":" else int(content[start : content.index(":", start)])
