"""Random commands on sets, sorted sets and lists that cross the bounds of the inline form."""

from random import Random

from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX
from kvstore.keyspace.timer_index import DUE_SUFFIX
from protocol.objects import KEY_PREFIX
from tests.kvstore.hash_workload import FIELDS, VALUES

TIMERS = f"{KEY_PREFIX}Shop:1{DUE_SUFFIX}"
SETS, SORTED_SETS, LISTS = ("s", "{t}/\xff:"), ("z", "y"), ("l", "m")
KEYS = (*SETS, *SORTED_SETS, *LISTS, TIMERS)
WORDS = (*FIELDS, *VALUES[:6], "caf\xc3\xa9", "\xf0\x9f\x8e\x89")
SCORES = ("0", "0", "1", "2.5", "-3", "1700000000123", "inf", "-inf", "0.0078125")


def words(random: Random) -> list[str]:
    """Return members: mostly a few, and sometimes about as much as an inline collection holds."""
    match random.randrange(16):
        case 0:
            return [str(number) for number in range(MEMBERS_MAX + random.randint(-6, 1))]
        case 1:
            return ["x" * (BYTES_MAX + random.randint(-80, 5))]
        case 2:
            return [random.choice('\0"\xff') * (BYTES_MAX // random.randint(2, 9))]
    return random.choices(WORDS, k=random.randint(1, 3))


def _of_sets(random: Random) -> dict[tuple[str, ...], int]:
    (key, other), word = random.choices(SETS, k=2), random.choice(WORDS)
    combination = random.choice(["SUNION", "SINTER", "SDIFF"])
    return {
        ("SADD", key, *words(random)): 12,
        ("SREM", key, *random.sample(WORDS, 5), *words(random)): 5,
        ("SMOVE", key, other, word): 3,
        (random.choice(["SMEMBERS", "SCARD"]), key): 4,
        ("SMISMEMBER", key, *WORDS): 1,
        ("SSCAN", key, "0", "COUNT", "1000"): 1,
        (random.choice(["SRANDMEMBER", "SPOP"]), key, "1000"): 1,
        (combination, key, other): 1,
        (f"{combination}STORE", random.choice(SETS), key, other): 2,
    }


def _of_sorted_sets(random: Random) -> dict[tuple[str, ...], int]:
    key, other = random.choices((*SORTED_SETS, TIMERS), (5, 5, 1), k=2)
    word, bounds = random.choice(WORDS), sorted(random.sample(SCORES, 2), key=float)
    options = random.choice([(), (), ("NX",), ("XX", "CH"), ("GT",)])
    return {
        ("ZADD", key, *options, *(each for name in words(random) for each in (random.choice(SCORES), name))): 12,
        ("ZINCRBY", key, "1.5", word): 2,
        ("ZREM", key, *random.sample(WORDS, 4)): 2,
        ("ZREMRANGEBYSCORE", key, *bounds): 2,
        ("ZREMRANGEBYRANK", key, "0", random.choice(["0", "-2"])): 1,
        random.choice([("ZPOPMIN", key), ("ZPOPMAX", key, "2"), ("ZMPOP", "2", key, other, "MIN")]): 3,
        ("ZRANGE", key, "0", "-1", *random.choice([(), ("WITHSCORES",), ("REV", "WITHSCORES")])): 4,
        random.choice([("ZRANGEBYSCORE", key, *bounds, "LIMIT", "1", "3"), ("ZCOUNT", key, *bounds)]): 2,
        (random.choice(["ZRANK", "ZREVRANK", "ZSCORE"]), key, word): 2,
        ("ZSCAN", key, "0", "COUNT", "1000"): 1,
        ("ZRANGESTORE", other, key, "0", "5"): 1,
        ("ZUNIONSTORE", other, "2", key, random.choice(SETS), "AGGREGATE", "MAX"): 1,
    }


def _of_lists(random: Random) -> dict[tuple[str, ...], int]:
    (key, other), word = random.choices(LISTS, k=2), random.choice(WORDS)
    return {
        (random.choice(["LPUSH", "RPUSH", "RPUSH", "RPUSHX"]), key, *words(random)): 12,
        (random.choice(["LPOP", "RPOP"]), key, *random.choice([(), ("2",)])): 5,
        ("LMOVE", key, other, *random.choices(["LEFT", "RIGHT"], k=2)): 3,
        ("LINSERT", key, random.choice(["BEFORE", "AFTER"]), word, words(random)[0]): 3,
        ("LSET", key, random.choice(["0", "-1", "2"]), words(random)[0]): 1,
        ("LREM", key, random.choice(["0", "1", "-1"]), word): 2,
        ("LTRIM", key, random.choice("01"), random.choice(["3", "-2"])): 1,
        random.choice([("LRANGE", key, "0", "-1"), ("LRANGE", key, "-3", "5"), ("LINDEX", key, "1")]): 4,
        ("LPOS", key, word, "RANK", random.choice(["1", "-1"]), "COUNT", "0"): 1,
        ("SORT", random.choice([key, SORTED_SETS[0]]), "BY", "nosort", "STORE", other): 1,
    }


def _of_keys(random: Random) -> dict[tuple[str, ...], int]:
    key, other = random.choices(random.choice([SETS, (*SORTED_SETS, TIMERS), LISTS] * 3 + [KEYS]), k=2)
    db = random.choice("01")
    return {
        ("DEL", key): 10,
        ("DEL", *KEYS): 1,
        (random.choice(["RENAME", "RENAME", "RENAMENX"]), key, other): 12,
        ("COPY", key, other, "DB", db, "REPLACE"): 3,
        ("MOVE", key, db): 1,
        random.choice([("EXPIRE", key, "100000"), ("PERSIST", key), ("TYPE", key)]): 5,
        random.choice([("SWAPDB", "0", "1"), ("FLUSHDB",)]): 1,
    }


def command(random: Random) -> tuple[str, ...]:
    """Return a command that Redis 7.0 has, and whose effect depends on neither time nor chance."""
    weights = random.choices([_of_sets, _of_sorted_sets, _of_lists, _of_keys], [3, 3, 3, 2])[0](random)
    return random.choices(list(weights), list(weights.values()))[0]
