"""The example `mirror`, run against concurrent writes: a complete copy equals the state at its cursor's index."""

from collections import Counter
from random import Random

import hiredis
import pytest
import redis

from examples.mirror import mirror
from kvstore.commands.changes import parse_changes
from kvstore.executor import BatchExecutor
from kvstore.store import change_buffer, state_pages
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore.batch import Batch as Changes
from messages.kvstore.gateway import ChangesRead, CommitIndexNeeded
from messages.kvstore.store import ClusterIdentified, ReadChanges
from messages.leadership import VersionEnabled
from messages.state_machine import Apply
from messages.versions import NEWEST
from tests.kvstore.single_leader import call, store_of
from tests.kvstore.store.feed_requests import read
from tests.sizes import sized

PREFIX = "in:"
COLLIDING = ["in:plumless", "in:buckeroo"]
"""Keys with the same CRC-32, and so with the same place in the scan order."""
KEYS = [*COLLIDING, *(f"{prefix}{number}" for prefix in (PREFIX, "out:") for number in range(12))]
MEMBERS = ["plumless", "buckeroo", *(f"m{number}" for number in range(30))]


class Cluster:
    """A log, two stores that apply it with different lags, and the `execute_command` of a client of both."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.records, self.entries, self.now_ms = AppliedState(), [], 1_000
        self.states = [{}]
        self.nodes = [store_of(), store_of()]
        for store, _ in self.nodes:
            store.on_receive(ClusterIdentified(cluster="abcdef0123"))
        self.writes_max = 0
        self.index = 0
        self.replies = []
        self.before_second_request = []
        """Entries, each a list of commands."""

    def write(self, *commands: tuple[str, ...]) -> None:
        """Commit one entry, and note the state after it as ordinary commands read it."""
        batch = BatchExecutor(
            self.records.keyspace,
            index=len(self.entries) + 1,
            now_ms=self.now_ms,
            usable=VersionEnabled(version=NEWEST),
        )
        for command in commands:
            batch.execute(call(*command))
        self.entries.append(Entry(term=1, batch=Changes(changes=batch.changes, answers=())))
        self.records.apply(self.entries[-1])
        self.states.append(self._state())

    def _state(self) -> dict:
        batch = BatchExecutor(self.records.keyspace, index=0, now_ms=0)

        def ask(*words: str):
            return read(batch.execute(call(*words)))

        def pairs(flat: list) -> dict:
            return dict(zip(flat[::2], flat[1::2], strict=True))

        readers = {
            "string": lambda key: ask("GET", key),
            "hash": lambda key: pairs(ask("HGETALL", key)),
            "set": lambda key: dict.fromkeys(ask("SMEMBERS", key), ""),
            "zset": lambda key: pairs(ask("ZRANGE", key, "0", "-1", "WITHSCORES")),
            "list": lambda key: ask("LRANGE", key, "0", "-1"),
            "stream": lambda key: dict(ask("XRANGE", key, "-", "+")),
        }
        types = {key: ask("TYPE", key) for key in ask("KEYS", f"{PREFIX}*")}
        return {key: (type_, ask("PEXPIRETIME", key), readers[type_](key)) for key, type_ in types.items()}

    def write_randomly(self) -> None:
        self.now_ms += 10
        self.write(*(self._command() for _ in range(self.random.randint(1, 4))))

    def _command(self) -> tuple[str, ...]:
        random = self.random
        key, other, value = random.choice(KEYS), random.choice(KEYS), str(random.randrange(100))
        members = random.sample(MEMBERS, random.choice((1, 3, 20)))
        if len(self.replies) > 4 and random.random() < 0.003:
            return ("FLUSHDB",)
        return random.choice(
            [
                ("SET", key, value, "NX"),
                ("HSET", key, *(word for member in members for word in (member, value))),
                ("ZADD", key, *(word for member in members for word in (value, member))),
                *((name, key, *members) for name in ("SADD", "RPUSH", "LPUSH", "HDEL", "SREM", "ZREM")),
                ("LPOP", key),
                ("XADD", key, "MAXLEN", str(len(members)), "*", "f", value),
                ("XGROUP", "CREATE", key, value, "0"),
                ("LINSERT", key, "BEFORE", members[0], value),
                ("DEL", key),
                ("PEXPIRE", key, str(random.randrange(1, 2000))),
                ("PERSIST", key),
                ("RENAME", key, other),
                ("RENAME", key, other),
                ("COPY", key, other, "REPLACE"),
                ("SUNIONSTORE", key, other),
            ]
        )

    def _apply(self, store, last: int) -> None:
        if last > store.last_applied:
            entries = tuple(self.entries[store.last_applied : last])
            store.on_receive(Apply(first=store.last_applied + 1, entries=entries))

    def execute_command(self, *words: object) -> object:
        for _ in range(self.random.randint(0, self.writes_max)):
            self.write_randomly()
        if len(self.replies) == 1 and self.before_second_request:
            for commands in self.before_second_request:
                self.write(*commands)
            for store, _ in self.nodes:
                self._apply(store, len(self.entries))
        store, gateway = self.random.choice(self.nodes)
        self._apply(store, len(self.entries) - self.random.randrange(3))
        since, prefix, _, cursor, _ = parse_changes(tuple(map(str, words)))
        follow = {"connection": 1, "number": len(self.replies), "db": 0, "protocol": 2, "waits": False}
        follow |= {"since": since, "prefix": prefix, "cursor": cursor}
        store.on_receive(ReadChanges(**follow))
        if isinstance(gateway.told[-1], CommitIndexNeeded):
            store.on_receive(ReadChanges(**follow, committed=len(self.entries), is_update=True))
            self._apply(store, len(self.entries))
        (reply,) = (read(each.answer) for each in gateway.take() if isinstance(each, ChangesRead))
        if isinstance(reply, hiredis.ReplyError):
            self.replies.append([str(reply), [], 0])
            raise redis.ResponseError(str(reply))
        self.replies.append(reply)
        self.index = int(reply[0].partition("-")[0])
        return reply

    def mirror(self):
        for keys in mirror(self, PREFIX):
            yield {
                key: (type_, expires, [what[place] for place in sorted(what)] if type_ == "list" else what)
                for key, (type_, expires, what) in keys.items()
            }


@pytest.mark.parametrize("seed", range(sized(12)))
def test_copy_built_from_the_change_feed_equals_the_state_at_its_index_whenever_it_is_complete(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(state_pages, "PAGE_RECORDS", (2, 3, 5)[seed % 3])
    monkeypatch.setattr(state_pages, "RANGES_MAX", 2)
    monkeypatch.setattr(change_buffer, "RENAMED_MEMBERS_MAX", 5)
    monkeypatch.setattr(change_buffer, "SCANNED_CHANGES_MAX", 60)
    cluster = Cluster(seed)
    for _ in range(60):
        cluster.write_randomly()
    cluster.writes_max, copies = 2, cluster.mirror()
    for _ in range(60):
        assert next(copies) == cluster.states[cluster.index]
        assert cluster.index >= 60, "the copy lacks writes that were acknowledged before it started"
    assert Counter(complete for *_, complete in cluster.replies)[0] > 3, (
        "the initial state should come in several pages"
    )


def test_change_feed_mirror_that_falls_too_far_behind_starts_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(change_buffer, "CHANGED_ENTRIES_MAX", 5)
    cluster = Cluster(0)
    cluster.write(("SET", "in:gone", "1"))
    copies = cluster.mirror()
    next(copies)
    cluster.write(("DEL", "in:gone"))
    for _ in range(20):
        cluster.write_randomly()
    assert next(copies) == cluster.states[-1]
    assert cluster.replies[1][0].startswith("RESYNC changes up to")


@pytest.mark.parametrize("size", [3, 2_500])
def test_change_feed_mirrors_a_collection_renamed_into_the_followed_prefix_with_its_members(size: int) -> None:
    cluster = Cluster(0)
    cluster.write(("SADD", "out:new", *map(str, range(size))), ("SADD", "in:set", "old"))
    copies = cluster.mirror()
    next(copies)
    cluster.write(("RENAME", "out:new", "in:set"))
    while cluster.index < 2:
        copy = next(copies)
    assert copy == {"in:set": ("set", -1, dict.fromkeys(map(str, range(size)), ""))}


@pytest.mark.parametrize(
    "commands",
    [
        [("MSET", *(word for number in range(3_500) for word in (f"in:{number}", "x")))],
        [("SADD", "in:set", *map(str, range(3_500)))],
        [("SET", f"in:{number}", "x" * 400_000) for number in range(10)],
        [("HSET", "in:hash", str(number), "x" * 400_000) for number in range(10)],
    ],
    ids=["keys", "members", "long strings", "long fields"],
)
def test_change_feed_page_is_bounded_in_records_and_in_size(commands: list[tuple[str, ...]]) -> None:
    cluster = Cluster(0)
    cluster.write(*commands)
    assert next(cluster.mirror()) == cluster.states[1]
    assert len(cluster.replies) == 4


def large_set(key: str, first: int = 0) -> tuple[str, ...]:
    return ("SADD", key, *map(str, range(first, first + 1_100)))


@pytest.mark.parametrize(
    "entries",
    [
        [[large_set("out:new", 5_000)], [("RENAME", "out:new", "in:set")]],
        [[large_set("out:unrelated")], [large_set("in:set", 5_000)]],
    ],
    ids=["the key being paged is replaced", "changes need several replies"],
)
def test_change_feed_mirror_stays_correct_when_collections_change_between_two_pages(
    entries: list, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(change_buffer, "SCANNED_CHANGES_MAX", 1_000)
    cluster = Cluster(0)
    cluster.write(large_set("in:set"))
    cluster.before_second_request = entries
    copies = cluster.mirror()
    while cluster.index < 3:
        assert next(copies) == cluster.states[cluster.index]


def test_change_feed_mirror_stays_correct_with_more_large_renames_than_a_cursor_has_ranges() -> None:
    cluster = Cluster(0)
    cluster.write(*(large_set(f"out:{number}") for number in range(10)))
    cluster.before_second_request = [[("RENAME", f"out:{number}", f"in:{number}") for number in range(10)]]
    copies = cluster.mirror()
    assert [next(copies), next(copies)] == cluster.states[1:]
