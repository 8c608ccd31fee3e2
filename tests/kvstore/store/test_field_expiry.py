"""Hash fields expire through the log; MOVE and SWAPDB carry whole values to another database."""

import pytest

from kvstore.commands import keys
from kvstore.execution import field_expiry
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import MESSAGE
from kvstore.store.change_buffer import ChangeBuffer, expand
from kvstore.store.key_expiry import EXPIRED_MAX
from messages.ids import Instant
from messages.kvstore.call import Call, Transaction, WatchedKey
from messages.kvstore.store import ReadChanges
from tests.kvstore.single_leader import Leader, call


class Data:
    """A keyspace on which each `run` is one committed entry. The field `old` of the hash `h` expires at 2,000 ms."""

    def __init__(self) -> None:
        self.keyspace, self.index, self.events = Keyspace(), 0, []
        self.run("HSET h old 1 kept 2", "HPEXPIREAT h 2000 FIELDS 1 old", "CONFIG SET notify-keyspace-events EA")

    def run(self, *lines: str | Call, at: int = 1000, db: int = 0) -> str:
        """Return the last reply, with spaces for line ends."""
        self.index += 1
        batch = BatchExecutor(self.keyspace, index=self.index, now_ms=at)
        for line in lines:
            reply = batch.execute(Call(db=db, protocol=2, arguments=tuple(line.split())) if type(line) is str else line)
        assert batch.failures == []
        self.keyspace.apply(batch.changes)
        self.events += [name.rpartition(":")[2] for name, _ in batch.changes if name.startswith(MESSAGE)]
        return " ".join(reply.split())


@pytest.mark.parametrize(
    ("line", "reply"),
    [
        ("HGET h old", "$-1"),
        ("HMGET h old kept", "*2 $-1 $1 2"),
        ("HEXISTS h old", ":0"),
        ("HSTRLEN h old", ":0"),
        ("HLEN h", ":1"),
        ("HKEYS h", "*1 $4 kept"),
        ("HVALS h", "*1 $1 2"),
        ("HGETALL h", "*2 $4 kept $1 2"),
        ("HSCAN h 0", "*2 $1 0 *2 $4 kept $1 2"),
        ("HRANDFIELD h 5", "*1 $4 kept"),
        ("HDEL h old", ":0"),
        ("HTTL h FIELDS 2 old kept", "*2 :-2 :-1"),
        ("HPERSIST h FIELDS 1 old", "*1 :-2"),
        ("HEXPIRE h 100 FIELDS 1 old", "*1 :-2"),
        ("HGETEX h PERSIST FIELDS 1 old", "*1 $-1"),
        ("HGETDEL h FIELDS 1 old", "*1 $-1"),
        ("HSETEX h FXX FIELDS 1 old 3", ":0"),
    ],
)
def test_expired_hash_field_is_invisible_and_stays_so_if_the_clock_goes_back(line: str, reply: str) -> None:
    data = Data()
    assert data.run("HGET h old", at=1999) == "$1 1"
    assert data.run(line, at=2000) == reply
    assert data.run("HGET h old", at=1000) == "$-1"
    assert data.events == ["hexpired"]


@pytest.mark.parametrize("line", ["HSET h old 1", "HSETNX h old 1", "HINCRBY h old 1", "HINCRBYFLOAT h old 1"])
def test_write_to_an_expired_hash_field_creates_it_without_a_ttl(line: str) -> None:
    data = Data()
    data.run(line, at=2000)
    assert data.run("HGET h old", at=9000) == "$1 1"


@pytest.mark.parametrize(("line", "reply"), [("EXISTS h", ":0"), ("KEYS *", "*0"), ("GET h", "$-1"), ("HLEN h", ":0")])
def test_hash_key_expires_with_its_last_field(line: str, reply: str) -> None:
    data = Data()
    data.run("HDEL h kept")
    assert data.run(line, at=2000) == reply
    assert data.events == ["hdel", "hexpired", "del"]
    assert (data.keyspace.bytes, data.keyspace.has_field_ttls) == (0, False)
    assert sorted(data.keyspace.take_garbage(10)) == ["m/0.0/1.0/old", "m/0.0/f1.0/old"]


@pytest.mark.parametrize(
    ("line", "db", "key"),
    [("RENAME h n", 0, "n"), ("COPY h n DB 1", 1, "n"), ("MOVE h 1", 1, "h"), ("SWAPDB 1 0", 1, "h")],
)
def test_field_ttl_follows_its_hash_and_survives_a_snapshot(line: str, db: int, key: str) -> None:
    data = Data()
    data.run(line)
    records, data.keyspace = sorted(data.keyspace.records()), Keyspace()
    for record in records:
        data.keyspace.apply([record])
    assert f"k/{db}.0/{key}" in data.keyspace.with_expired_fields(3000, 10)
    assert data.run(f"HPEXPIRETIME {key} FIELDS 2 old kept", db=db) == "*2 :2000 :-1"


@pytest.mark.parametrize(
    ("end", "expiries"), [("redis.call('setrange','huge',1e9,'x')", "*2 :2000 :-1"), ("error()", "*2 :-1 :2000")]
)
def test_failed_script_loses_its_changes_of_field_ttls_only_at_a_limit(end: str, expiries: str) -> None:
    data = Data()
    script = "redis.call('hpersist','h','fields',1,'old');redis.call('hexpire','h',1,'fields',1,'kept')"
    assert data.run(f"EVAL {script};{end} 0", "HPEXPIRETIME h FIELDS 2 old kept") == expiries


@pytest.mark.parametrize(
    ("line", "at", "reply"),
    [("HLEN h", 1999, "*0"), ("TIME", 2000, "*-1"), ("MOVE h 1", 1000, "*-1"), ("SWAPDB 0 2", 1000, "*-1")],
)
def test_watch_notices_an_expired_field_and_a_moved_key(line: str, at: int, reply: str) -> None:
    data = Data()
    data.run("HSET h kept 3", "COPY h h DB 2")  # both keys get the same version
    watched = WatchedKey(db=0, key="h", number=data.run("WATCH h")[1:])
    data.run(line)
    transaction = Transaction(watched=(watched,), calls=())
    assert data.run(Call(db=0, protocol=2, arguments=("EXEC",), transaction=transaction), at=at) == reply


def test_only_commands_on_the_whole_hash_wait_for_a_backlog_of_expired_fields(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(field_expiry, "FIELDS_MAX", 2)
    data = Data()
    data.run("HSETEX h PXAT 2000 FIELDS 4 a 1 b 1 c 1 d 1")
    assert data.run("HMGET h d kept", at=2000) == "*2 $-1 $1 2"
    assert data.run("HLEN h", at=2000).startswith("-ERR too many fields have expired")
    assert data.run("HLEN h", at=2000) == ":1"


def test_the_leader_deletes_expired_fields_in_bounded_entries() -> None:
    fields = range(EXPIRED_MAX + 1)
    leader = Leader(
        ("k/0.0/all", "h1::1.1"),
        ("k/0.0/some", "h1::1.0"),
        ("m/0.0/1.0/kept", "v"),
        *((f"m/0.0/{each}/{number}", "1000") for each in ("1.0", "f1.0", "1.1", "f1.1") for number in fields),
    )
    while leader.led.tick(Instant(1.0), 5000):
        leader.commit()
    leader.commit()
    assert len(leader.entries) == 2
    assert max(len(entry.batch.changes) for entry in leader.entries) <= 2 * EXPIRED_MAX + 2
    assert sorted(name for name, _ in leader.records.keyspace.records()) == ["k/0.0/some", "m/0.0/1.0/kept"]


def test_the_leader_deletes_no_field_whose_ttl_the_same_entry_changes() -> None:
    leader = Leader(("k/0.0/h", "h1::1.0"), ("m/0.0/1.0/a", "1"), ("m/0.0/1.0/b", "1"), ("m/0.0/f1.0/a", "1000"))
    leader.take(call("SET", "x", "1"))
    leader.take(call("HSET", "h", "a", "new"))
    leader.led.tick(Instant(1.0), 5000)
    leader.commit()
    assert leader.ask(call("HGET", "h", "a")) == ["$3\r\nnew\r\n"]


@pytest.mark.parametrize("words", [("MOVE", "list", "0"), ("SWAPDB", "0", "1")])
def test_list_moved_from_another_database_wakes_a_blocked_client(words: tuple[str, ...]) -> None:
    leader = Leader(("k/1.0/list", "l1::l1.0"), ("m/1.0/l1.0/8000000000000000", "a"))
    leader.take(call("BLPOP", "list", "0"), connection=2)
    leader.ask(Call(db=1, protocol=2, arguments=words))
    assert (1, "*2\r\n$4\r\nlist\r\n$1\r\na\r\n") in [answer for each in leader.said for answer in each.answers]


@pytest.mark.parametrize("line", ["MOVE h 1", "SWAPDB 0 1"])
def test_move_or_swapdb_that_would_rewrite_too_much_is_refused(monkeypatch: pytest.MonkeyPatch, line: str) -> None:
    monkeypatch.setattr(keys, "REWRITTEN_MAX", 4)
    data = Data()
    assert data.run("HSET h new 1", line).endswith("would rewrite 5 keys, members and field TTLs (maximum 4)")
    assert data.run("HDEL h new") == ":1"
    assert data.run(line) in {":1", "+OK"}


def test_the_change_feed_reports_a_swap_as_a_flush_and_the_new_keys() -> None:
    data, buffer = Data(), ChangeBuffer()
    data.run("SET other 1", db=1)
    batch = BatchExecutor(data.keyspace, index=9, now_ms=1000)
    batch.execute(call("SWAPDB", "0", "1"))
    buffer.add(expand(batch.changes, data.keyspace).changes, 0)
    follow = ReadChanges(connection=1, number=0, db=1, protocol=2, since=0, prefix="", waits=False)
    assert [" ".join(item.split()) for item in buffer.read(0, follow).items] == [
        "*5 :1 $-1 $4 none :-1 $-1",
        "*5 :1 $1 h $4 hash :-1 *4 $3 old $1 1 $4 kept $1 2",
    ]
