"""A writer of random sets, sorted sets and lists, whose replies are checked against a local keyspace."""

from concurrent.futures import ThreadPoolExecutor
from random import Random
from threading import Event

import hiredis
import redis

from kvstore.executor import BatchExecutor
from messages.kvstore.call import Call
from tests.installed.checked_hashes import TIMEOUT_S
from tests.kvstore.collection_workload import LISTS, SETS, SORTED_SETS, TIMERS, command
from tests.kvstore.commands.batches import Store

READS = [
    *(("SORT_RO", key, "ALPHA") for key in SETS),
    *(("ZRANGE", key, "0", "-1", "WITHSCORES") for key in SORTED_SETS),
    *(("LRANGE", key, "0", "-1") for key in LISTS),
]
LEFT_OUT = {"FLUSHDB", "SWAPDB", "MOVE", "COPY", "SMEMBERS", "SSCAN", "ZSCAN", "SRANDMEMBER", "SPOP", "SUNION"}
LEFT_OUT |= {"SINTER", "SDIFF"}
"""The commands that affect other databases, or whose replies have no defined order."""


def encoded(words):
    return [word.encode("latin-1") for word in words]


def connect(endpoint) -> redis.Connection:
    address = {"host": endpoint.host, "port": endpoint.port}
    return redis.Connection(**address, socket_timeout=TIMEOUT_S, protocol=2, **endpoint.access)


class CheckedCollections:
    """The writer, which uses the endpoint `proxy` and never retries."""

    def __init__(self, proxy) -> None:
        self.model, self._stops, self._pool = Store(), Event(), ThreadPoolExecutor(1)
        self._writer = self._pool.submit(self._write, proxy)

    def close(self) -> None:
        self._stops.set()
        self._pool.shutdown()

    def stop_writing_and_check(self) -> None:
        self._stops.set()
        self._writer.result()

    def values_in(self, keyspace) -> list[str]:
        batch = BatchExecutor(keyspace, index=1, now_ms=1)
        return [batch.execute(Call(db=0, protocol=2, arguments=words)) for words in READS]

    def _compare(self, connection, words) -> None:
        reader = hiredis.Reader()
        reader.feed(self.model(words)[0].encode("latin-1"))
        expected = reader.gets()
        connection.send_command(*encoded(words))
        try:
            assert connection.read_response() == expected, words
        except redis.ResponseError as error:
            assert str(error) in str(expected), words  # noqa: PT017 - most replies are no errors

    def _write(self, proxy) -> None:
        random, connection = Random(1), connect(proxy)
        try:
            while not self._stops.wait(0.01):
                if (words := command(random))[0] not in LEFT_OUT and TIMERS not in words:
                    self._compare(connection, words)
            for words in READS:
                self._compare(connection, words)
        finally:
            connection.disconnect()
