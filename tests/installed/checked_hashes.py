"""A writer of random hashes and a reader of their change feed, which are both checked against a model."""

from concurrent.futures import ThreadPoolExecutor
from random import Random
from threading import Event

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

import typed_raft
from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX
from tests.harness.nodes import until

PREFIX = b"hash:"
STEPS = PREFIX + b"steps"
"""The hash that counts the writer's transactions, so that any state says which state of the model it must equal."""

KEYS = [PREFIX + b"%d" % number for number in range(16)]
FIELDS = [b"name", b"age", b"", b'"}:null', b"\x00\xff/{"]
FAR_MS = 2**42
TIMEOUT_S = 90


def random_command(random, model) -> tuple:
    """Return a command, and apply it to `model`, which maps each key to its fields and its expiry time or -1."""
    key, other = random.sample(KEYS, 2)
    fields, expiry = model.pop(key, ({}, -1))
    written = {name: random.randbytes(random.randrange(9)) for name in random.sample(FIELDS, 2)}
    command = None
    match random.randrange(12) if fields else None:
        case 0:
            command, fields = ("DEL", key), {}
        case 1:
            command, key = ("RENAME", key, other), other
        case 2 | 3:
            command = "PEXPIREAT", key, (expiry := FAR_MS + random.randrange(1000))
        case 4:
            command, expiry = ("PERSIST", key), -1
        case 5 | 6:
            command, fields = ("HDEL", key, *written), {name: fields[name] for name in fields if name not in written}
        case 7:
            written = {b"%d" % number: b"x" for number in range(MEMBERS_MAX)}
        case 8:
            written = {b"long": random.randbytes(BYTES_MAX)}
    if command is None:
        command, fields = ("HSET", key, *(word for pair in written.items() for word in pair)), fields | written
    if fields:
        model[key] = fields, expiry
    return command


def step_of(state) -> int:
    return int(state[STEPS][0][b"count"]) if state else 0


class CheckedHashes:
    """The writer, which uses the endpoint `proxy` and never retries, and the reader, which uses the client `store`."""

    def __init__(self, proxy, store) -> None:
        self.history = [{}]
        """The model's state after each transaction. The last may still be in flight."""
        self._client = redis.Redis(
            proxy.host, proxy.port, retry=Retry(NoBackoff(), 0), socket_timeout=TIMEOUT_S, **proxy.access
        )
        self._mirrored, self._reported_steps = [], []
        self._stops_writing, self._stops_reading, self._pool = Event(), Event(), ThreadPoolExecutor(2)
        self._reader, self._writer = self._pool.submit(self._read, store), self._pool.submit(self._write)

    def close(self) -> None:
        self._stops_writing.set()
        self._stops_reading.set()
        self._pool.shutdown()
        self._client.close()

    def wait_for_steps(self, count) -> None:
        """Wait until this many more transactions are written and reported."""
        goal = len(self.history) + count
        self._until(lambda: len(self._reported_steps) >= goal, "the writer or the change feed is stuck")

    def stop_writing_and_check(self) -> None:
        self._stops_writing.set()
        self._writer.result()
        assert self.stored() == self.history[-1]
        assert self._reported_steps == list(range(1, len(self.history)))
        for state in self._mirrored:
            assert state == self.history[step_of(state)]

    def stored(self) -> dict:
        """Return the cluster's hashes, once the change feed has reported the same."""
        found = {key: (self._client.hgetall(key), self._client.pexpiretime(key)) for key in self._client.keys("hash:*")}
        self._until(lambda: self._mirrored[-1] == found, "the change feed differs from the data")
        return found

    def _until(self, holds, otherwise) -> None:
        def check():
            for thread in self._reader, self._writer:
                if thread.done():
                    thread.result()
            return holds()

        until(check, otherwise, TIMEOUT_S)

    def _write(self) -> None:
        random = Random(1)
        until(lambda: self._mirrored, "the change feed has not begun")
        while not self._stops_writing.wait(0.01):
            model = self.history[-1] | {STEPS: ({b"count": b"%d" % len(self.history)}, -1)}
            transaction, key = self._client.pipeline(), random.choice(KEYS)
            for _ in range(random.randint(1, 4)):
                transaction.execute_command(*random_command(random, model))
            self.history.append(model)
            *_, step, fields, expiry = transaction.hincrby(STEPS, "count").hgetall(key).pexpiretime(key).execute()
            assert (step, (fields, expiry)) == (step_of(model), model.get(key, ({}, -2)))

    def _read(self, store) -> None:
        for update in typed_raft.watch(store, PREFIX, stop=self._stops_reading):
            assert not (update.is_reset and self._mirrored), "the change feed has lost its position"
            counts = (each.members[b"count"] for each in update.changes if each.key == STEPS and each.members)
            self._reported_steps += map(int, counts)
            self._mirrored.append({key: (item.value, item.expires_at_ms or -1) for key, item in update.state.items()})
