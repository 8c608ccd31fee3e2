"""Binary and non-ASCII data of every type, which must read the same whichever release has stored or loaded it."""

import redis

from tests.harness import real_data

READS = {
    "SET": redis.Redis.get,
    "HSET": redis.Redis.hgetall,
    "SADD": redis.Redis.smembers,
    "RPUSH": lambda client, key: client.lrange(key, 0, -1),
    "ZADD": lambda client, key: client.zrange(key, 0, -1, withscores=True),
    "XADD": redis.Redis.xrange,
}
SIZES = (20, 900, 5000, 70_000)
"""Short and long values and members are stored in different ways."""
KEYS = 100


class CheckedBinaryData:
    """The keys that were written with the client `store`."""

    def __init__(self, store) -> None:
        self._store, self._commands, self._expected = store, [], []

    def add(self) -> None:
        start = len(self._commands)
        commands = list(real_data.mixed(range(start, start + KEYS)))
        for number, size in enumerate(sorted(4 * SIZES), start):
            key, value = b"\xff\x00%d" % number, real_data.value(number, size)
            commands += [("SET", key, value), ("HSET", key + b"h", value, value), ("ZADD", key + b"z", 1, value)]
        pipeline = self._store.pipeline(transaction=False)
        for command in commands:
            pipeline.execute_command(*command)
        pipeline.execute()
        self._commands += commands
        self._expected += self._read(commands)
        assert all(self._expected)

    def check(self) -> None:
        assert self._read(self._commands) == self._expected

    def _read(self, commands) -> list:
        pipeline = self._store.pipeline(transaction=False)
        for name, key, *_ in commands:
            READS[name](pipeline, key).pexpiretime(key)
        return pipeline.execute()
