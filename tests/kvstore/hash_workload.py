"""Random commands on hashes that cross the bounds of the inline form, with text that looks like that form."""

from random import Random

from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX
from protocol.objects import KEY_PREFIX

KEYS = ("a", "b", "{c}/\xff:", f"{KEY_PREFIX}Shop:1")
FIELDS = ("f", "n", "", "\0\xff\x7f", '":null', "}{", "a/b\\")
VALUES = ("1", "7", "", "null", '{"f":null}', "{}", "{", "\\u0041\\", "h1::1.0{}", "\r\n\b\f\x1f\x80\x85\xe9")


def pairs(random: Random) -> list[str]:
    """Return fields and values in turn: mostly a few, and sometimes about as much as an inline hash holds."""
    match random.randrange(16):
        case 0:
            return [word for number in range(MEMBERS_MAX + random.randint(-4, 1)) for word in (str(number), "")]
        case 1:
            return random.sample([random.choice(FIELDS), "x" * (BYTES_MAX + random.randint(-60, 5))], 2)
        case 2:
            return [random.choice(FIELDS), random.choice('\0"\xff') * (BYTES_MAX // random.randint(2, 9))]
    return [word for field in random.choices(FIELDS, k=random.randint(1, 3)) for word in (field, random.choice(VALUES))]


def command(random: Random) -> tuple[str, ...]:
    """Return a command that Redis 7.0 has, and whose effect depends on neither time nor chance."""
    key, other = random.choices(KEYS, (5, 3, 2, 1), k=2)
    field, db = random.choice(FIELDS), random.choice("01")
    weights = {
        ("HSET", key, *pairs(random)): 30,
        ("HSETNX", key, field, random.choice(VALUES)): 3,
        ("HINCRBY", key, field, "3"): 3,
        ("HINCRBYFLOAT", key, field, "0.5"): 1,
        ("HDEL", key, *random.sample(FIELDS, random.randint(1, len(FIELDS)))): 9,
        ("HDEL", key, *map(str, range(MEMBERS_MAX))): 1,
        (random.choice(["HGET", "HEXISTS", "HSTRLEN"]), key, field): 4,
        ("HMGET", key, *FIELDS): 2,
        (random.choice(["HGETALL", "HGETALL", "HKEYS", "HVALS", "HLEN", "TYPE"]), key): 9,
        ("HSCAN", key, "0", "COUNT", "1000", "MATCH", random.choice(["*", "?"])): 2,
        ("HRANDFIELD", key, random.choice(["2", "-3", "1000"])): 1,
        ("DEL", key): 7,
        (random.choice(["RENAME", "RENAME", "RENAMENX"]), key, other): 8,
        ("COPY", key, other, "DB", db, "REPLACE"): 3,
        ("MOVE", key, db): 1,
        ("EXPIRE", key, "100000"): 2,
        ("PERSIST", key): 1,
        ("TTL", key): 1,
        (random.choice(["SET", "SADD"]), key, random.choice(VALUES)): 1,
        random.choice([("SWAPDB", "0", "1"), ("SWAPDB", "1", "0"), ("FLUSHDB",), ("FLUSHALL",)]): 1,
    }
    return random.choices(list(weights), list(weights.values()))[0]


def field_ttl_command(random: Random, ttl_ms: int) -> tuple[str, ...]:
    """Return a command of Redis 7.4 that sets, removes or reads the TTLs of fields."""
    name, *rest = random.choice([("HPEXPIRE", str(ttl_ms))] * 3 + [("HPEXPIRE", "0"), ("HPERSIST",), ("HPTTL",)])
    return name, random.choice(KEYS), *rest, "FIELDS", "2", *random.sample(FIELDS, 2)
