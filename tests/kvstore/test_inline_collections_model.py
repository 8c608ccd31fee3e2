"""Generated log entries give the same results with inline collections as with member records.

Everything that rebuilds the data from the log must also agree with the keyspace.
"""

import zlib
from collections import Counter
from contextlib import closing
from random import Random

import msgspec
import pytest

from audit.rules.model.record_model import RecordModel
from kvstore.executor import BatchExecutor
from kvstore.keyspace import records
from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX, is_inline, members_in, written_members
from kvstore.keyspace.walk import all_names, canonical_names
from kvstore.store import state_pages
from kvstore.store.change_buffer import ChangeBuffer, expand, published
from kvstore.store.receipts import RECEIPT_SUFFIX
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call, Transaction
from messages.kvstore.store import Cursor
from messages.versions import NEWEST
from protocol.scan_cursor import SCAN_POSITIONS
from server.backup.export import Export, open_export
from server.backup.format import Head
from server.backup.image import open_image
from storage import SqliteStorage
from storage.schema import VERSION_OF_CLUSTERS
from tests.kvstore import collection_workload, hash_workload
from tests.kvstore.commands.comparing import are_equal
from tests.kvstore.commands.reference import replies
from tests.kvstore.hash_workload import FIELDS, field_ttl_command, pairs
from tests.kvstore.keyspace.member_records import storing
from tests.kvstore.store.feed_requests import feed_request
from tests.sizes import sized
from typed_raft.archive.files import ArchivedEntry
from typed_raft.archive.state import RecoveredState
from typed_raft.import_export.overwritten import Overwritten
from typed_raft.import_export.receipts import Receipt

ENTRIES = 150
DATABASES = (0, 1)
SCRIPT = """
local at = 2
while at <= #ARGV do
    redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + ARGV[at] + 1
end
if ARGV[1] == 'fail' then redis.call('setrange', 'huge', 1e9, 'x') end
"""


WORKLOADS = {"hashes": hash_workload, "others": collection_workload}

CONVERSIONS = {
    "hashes": [("HPEXPIRE", key, "60", "FIELDS", str(len(FIELDS)), *FIELDS) for key in hash_workload.KEYS[:2]],
    "others": [
        ("SADD", "s", "x" * BYTES_MAX),
        ("LPUSH", "l", "x" * BYTES_MAX),
        ("RENAME", "z", collection_workload.TIMERS),
    ],
}

each_workload = pytest.mark.parametrize("types", WORKLOADS)


class Node:
    """The applied state, the snapshot and the change feed of a node that commits each batch at once."""

    def __init__(self, types) -> None:
        self.is_inline, self.types, self.now_ms = False, types, 1_000_000
        self.workload = WORKLOADS[types]
        self.state, self.snapshot, self.feed = AppliedState(), {}, ChangeBuffer()

    def executor(self, now_ms) -> BatchExecutor:
        return BatchExecutor(self.state.keyspace, index=self.state.last_applied + 1, now_ms=now_ms)

    def ask(self, db, *words):
        """Return the reply to a read, at a time when nothing has expired."""
        return parsed(self.executor(1).execute(Call(db=db, protocol=2, arguments=words)))[1]

    def commit(self, calls) -> None:
        self.now_ms += 10
        batch = self.executor(self.now_ms)
        self.replies, self.waits = [], []
        for call in calls:
            with storing(inline=self.is_inline):
                self.replies.append(parsed(batch.execute(call)))
            self.waits.append((batch.blocked, {*batch.ready({(0, key) for key in self.workload.KEYS})}))
        assert batch.failures == []
        self.accesses = list(batch.accesses(enumerate(calls)))
        self.changes = batch.for_log()
        self.entry = Entry(term=1, batch=Batch(changes=self.changes, answers=()))
        expanded = expand(self.changes, self.state.keyspace)
        self.feed.add(expanded.changes, 0, unlisted=expanded.unlisted, renamed=expanded.renamed)
        self.state.apply(self.entry)

    def take_snapshot(self):
        changes = self.state.take_changes()
        self.snapshot = {name: text for name, text in (self.snapshot | dict(changes)).items() if text is not None}
        return changes

    def restart(self) -> None:
        before, old, self.state = self.records(), self.state, AppliedState()
        for record in sorted(self.snapshot.items()):
            self.state.add([record])
        self.state.include(old.last_applied)
        assert (self.records(), self.state.keyspace.bytes) == (before, old.keyspace.bytes)

    def records(self, names=all_names) -> dict[str, str]:
        return {name: self.state.keyspace.content(name) for name in names(self.state.keyspace)}

    def keys(self) -> dict[str, str]:
        return {name: content for name, content in self.records().items() if name.startswith(records.KEY)}

    def latest_items(self, **options):
        found = self.feed.read(self.feed.last - 1, feed_request(**options))
        return [*map(item, found.items)], found.unlisted

    def initial_state(self, db):
        cursor, found = Cursor(pending=((0, SCAN_POSITIONS),)), {}
        while cursor.pending:
            page = state_pages.Page(self.state.keyspace.database(db), 0, feed_request(db=db))
            cursor = page.fill(cursor)
            for head, members in map(item, page.items):
                found.setdefault(head, Counter()).update(members)
        return found


def parsed(reply: str):
    return replies(reply.encode("latin-1"))[0]


def item(encoded: str):
    """Return the head of a change feed item, and its value or its members in any order."""
    *head, (kind, value) = parsed(encoded)[1]
    return tuple(head), Counter(zip(value[::2], value[1::2], strict=True) if kind == "*" else [value])


def random_words(random, node):
    key, ttl_ms = random.choice(node.workload.KEYS), random.choice([15, 60, 10**6])
    if random.random() < 0.85:
        return node.workload.command(random)
    if random.random() < 0.2 and (payload := node.ask(0, "DUMP", random.choice(node.workload.KEYS))):
        return "RESTORE", key, str(random.choice([0, ttl_ms])), payload.decode("latin-1"), "REPLACE"
    if node.workload is collection_workload:
        source, other = random.choices(collection_workload.LISTS, k=2)
        blocking = ("BRPOP", source, other, "0"), ("BRPOPLPUSH", source, other, "0"), ("BZPOPMIN", "z", "y", "0")
        return random.choice([("PEXPIRE", key, str(ttl_ms)), ("OBJECT", "ENCODING", key), *blocking])
    written, named = pairs(random), ("FIELDS", "2", *random.choices(FIELDS, k=2))
    expiry = random.choice([("PX", str(ttl_ms)), ("PXAT", "1"), ()])
    return random.choice(
        [
            field_ttl_command(random, ttl_ms),
            ("PEXPIRE", key, str(ttl_ms)),
            ("HSETEX", key, *expiry, "FIELDS", str(len(written) // 2), *written),
            ("HGETEX", key, *expiry, *named),
            ("HGETDEL", key, *named),
        ]
    )


def random_call(random, node) -> Call:
    common = {"db": int(random.random() < 0.1), "protocol": random.choice([2, 3])}
    kind, transaction = random.choices(["single", "transaction", "script"], [5, 1, 2])[0], None
    commands = [random_words(random, node) for _ in range(1 if kind == "single" else random.randint(1, 5))]
    words = commands[0]
    if kind == "transaction":
        calls = tuple(Call(**common, arguments=each) for each in commands)
        words, transaction = ("EXEC",), Transaction(watched=(), calls=calls)
    elif kind == "script":
        if random.random() < 0.3:  # a conversion, which may be rolled back
            commands.append(random.choice(CONVERSIONS[node.types]))
        counted = (word for each in commands for word in (str(len(each)), *each))
        words = ("EVAL", SCRIPT, "0", random.choice(["fail", "succeed"]), *counted)
    return Call(**common, arguments=words, transaction=transaction, tracks_reads=True)


def batches(random, node):
    """Yield the calls of each entry, and upgrade the node on the way."""
    yield [Call(db=0, protocol=2, arguments=("CONFIG", "SET", "notify-keyspace-events", "KA"), tracks_reads=True)]
    upgrade_at = random.choice([0, random.randrange(ENTRIES // 3)])
    for number in range(ENTRIES):
        if number == upgrade_at:
            node.is_inline = True
        yield [random_call(random, node) for _ in range(random.choice([1, 1, 2, 6]))]


def assert_equal_replies(calls, mine, theirs) -> None:
    for call, one, other in zip(calls, mine, theirs, strict=True):
        if call.transaction:
            assert_equal_replies(call.transaction.calls, one[1], other[1])
        else:
            assert one == other if "TTL" in call.arguments[0] else are_equal(call.arguments, one, other), call


def contents(export) -> list:
    return [(*key[:3], key.value.type, list(key.value.items)) for key in export.contents()]


def exported(rows) -> list:
    with open_export(rows) as export:
        return contents(export)


def rows_of(found):
    return [(name.encode("latin-1"), content.encode("latin-1")) for name, content in found.items()]


def timers(node) -> dict:
    return {db: index.entries for db, index in node.state.keyspace.timers.items()}


@each_workload
@pytest.mark.parametrize("seed", range(sized(50)))
def test_clients_cannot_tell_inline_collections_from_member_records(seed, types, monkeypatch) -> None:
    random, old, new = Random(seed), Node(types), Node(types)
    monkeypatch.setattr(state_pages, "PAGE_RECORDS", random.choice([5, 1000]))
    inline, converted = set(), set()
    for calls in batches(random, new):
        old.commit(calls)
        new.commit(calls)
        assert_equal_replies(calls, new.replies, old.replies)
        assert [*published(new.changes)] == [*published(old.changes)]
        assert (new.accesses, new.waits, timers(new)) == (old.accesses, old.waits, timers(old))
        for db in DATABASES:
            assert new.latest_items(db=db) == old.latest_items(db=db)
        for reads in [((key, tuple(random.sample(FIELDS, 2))),) for key in new.workload.KEYS]:
            assert new.latest_items(reads=reads) == old.latest_items(reads=reads)
        assert set(written_members(new.changes)) <= set(written_members(old.changes)), "only written fields are logged"

        keys = new.keys()
        heads = {name: content.partition("{")[0] if is_inline(content) else content for name, content in keys.items()}
        assert heads == old.keys(), "WATCH compares these versions"
        for content in keys.values():
            id_ = records.collection_id_of(content)
            if is_inline(content):
                assert id_ in inline or new.is_inline
                assert id_ not in converted
                assert 0 < len(members_in(content)) <= MEMBERS_MAX
                assert len(content[content.index("{") :].encode()) <= BYTES_MAX
                inline.add(id_)
            elif content[0] != records.STRING and id_ in inline:
                converted.add(id_)

        if random.random() < 0.1:
            assert exported(rows_of(new.records())) == exported(rows_of(old.records()))
            assert new.initial_state(0) == old.initial_state(0)
            for node in (old, new):
                node.take_snapshot()
                node.restart()
    assert converted
    assert inline - converted


@pytest.mark.parametrize("seed", range(sized(25)))
def test_members_come_in_the_same_order_in_both_forms(seed) -> None:
    """Only a restart makes a difference: it sorts member records by name."""
    random, old, new = Random(seed), Node("others"), Node("others")
    reads = [(name, key, "0") for name in ("SSCAN", "ZSCAN") for key in collection_workload.KEYS]
    for _ in range(ENTRIES):
        new.is_inline = True
        calls = [random_call(random, new)]
        for node in old, new:
            node.commit(calls)
        assert [new.ask(0, *each) for each in reads] == [old.ask(0, *each) for each in reads], calls


@each_workload
@pytest.mark.parametrize("seed", range(sized(25)))
def test_memory_usage_of_all_keys_adds_up_to_the_used_memory(seed, types) -> None:
    random, node = Random(seed), Node(types)
    keys = [(db, key) for db in DATABASES for key in node.workload.KEYS]
    reads = [Call(db=db, protocol=2, arguments=("MEMORY", "USAGE", key), tracks_reads=True) for db, key in keys]
    for calls in batches(random, node):
        node.commit([*calls, *reads])
        committed = [int(node.ask(db, "MEMORY", "USAGE", key) or 0) for db, key in keys]
        assert [int(size or 0) for _, size in node.replies[len(calls) :]] == committed
        assert sum(committed) == node.state.keyspace.bytes


def overwritten_by_undo(node, archive) -> list:
    """Return what `--revert` would restore, if the next entry were an undo of all keys."""
    receipt = zlib.compress(msgspec.json.encode(Receipt("undo", node.workload.KEYS))).decode("latin-1")
    found = Overwritten("undo")
    names = [node.state.keyspace.prefixes[db] + RECEIPT_SUFFIX for db in DATABASES]
    found.note([(name, f"s1::{receipt}") for name in names], archive.records)
    return contents(found.export())


@each_workload
@pytest.mark.parametrize("seed", range(sized(25)))
def test_backups_archives_undo_and_the_audit_agree_with_the_keyspace(seed, types, tmp_path) -> None:
    random, node, model, saved = Random(seed), Node(types), RecordModel(), 0
    archive = RecoveredState(Head(release="", version=NEWEST, cluster="c", index=0, term=1, taken_at=""), (), "base")
    with closing(SqliteStorage.open(tmp_path, me="0001", cluster=(), version=VERSION_OF_CLUSTERS)) as storage:
        storage.save_hard_state(1, None)
        for index, calls in enumerate(batches(random, node), 1):
            node.commit(calls)
            storage.append((node.entry,))
            archived = [change for change in node.changes if not records.is_transient(change[0])]
            archive.apply(ArchivedEntry(1, 0, 0, 0, archived), "segment")
            model.commit(index, node.changes)
            stored = node.records()
            assert stored == node.records(canonical_names), "replicas compare these records"
            assert all(model.has(name, content, index) for name, content in stored.items())
            if random.random() > 0.1:
                continue
            expected = exported(rows_of(stored))
            storage.sync()
            with open_image(tmp_path / "0001") as image:
                assert exported(image.rows) == expected
            assert list(archive.rows()) == sorted(rows_of(stored))
            assert contents(Export(archive.records())) == overwritten_by_undo(node, archive) == expected
            assert set(model.there(index)) == set(stored)
            changes = node.take_snapshot()
            assert model.changed(saved, index) <= {name for name, _ in changes}
            storage.save_snapshot(saved := index, changes, 1)
            if random.random() < 0.3:
                node.restart()
                model.begin(index, stored)
