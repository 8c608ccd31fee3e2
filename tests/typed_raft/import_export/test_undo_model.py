"""Generated undos: the real command, archiver and command execution, without sockets and in virtual time.

The model compares two snapshots of the data, and knows nothing of the importer.
"""

import json
import re
import shlex
from bisect import bisect_left
from collections import Counter
from fnmatch import fnmatchcase
from random import Random
from types import SimpleNamespace
from unittest.mock import patch

import hiredis
import pytest
from msgspec.structs import replace

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.execution.missing_keys import MissingKeys
from kvstore.executor import BatchExecutor
from kvstore.rdb.model import Key
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from protocol.net.errors import ClusterError
from protocol.net.resp_connection import encode_commands
from protocol.objects import KEYS_METHOD
from server.backup.export import open_export
from tests.sizes import sized
from tests.typed_raft.archive.rig import Rig
from tests.typed_raft.import_export.faulty_store import normalized
from typed_raft.admin.node_client import Access
from typed_raft.cli import import_
from typed_raft.client import ephemeral
from typed_raft.import_export import (
    comparison,
    memory,
    overwritten,
    parts,
    receipts,
    removals,
    stored_input,
    target,
    writing,
)
from typed_raft.import_export.errors import RefusedError
from typed_raft.import_export.importer import Importer
from typed_raft.import_export.later_writes import key_of
from typed_raft.import_export.object_keys import ObjectKeys

SUFFIXES = ["", "/orders", "/notes"]
NAMES = ["a1", "a2", "a3", "b1", "b2", "b\xe4"]
HOUR_MS = 3_600_000


class Cluster:
    """The rig's node behind the client's interface."""

    def __init__(self, node) -> None:
        self.node, self.limit, self._missing_keys = node, None, MissingKeys()

    def connect(self, *_, **__) -> SimpleNamespace:
        session = ClientConnection(id=1, node=StubNode())
        return SimpleNamespace(
            ask_all=lambda commands: self._ask_all(session, commands),
            close=lambda: None,
            cluster_id=lambda: self.node.cluster,
        )

    def run(self, db, *words):
        return self.connect().ask_all([("SELECT", str(db)), tuple(map(str, words))])[1]

    def _ask_all(self, session, commands) -> list[object]:
        node = self.node
        match commands[0] if commands else ():
            case ("INFO", *_):
                return [f"maxmemory:{self.limit or 0}\nused_memory:{self.used}", None]
            case ("CHANGES", *_):
                return [[f"{node.position.index}-1-{node.cluster[:8]}", []]]
            case ("OCALL_RO", _, method) if method == KEYS_METHOD:
                return [json.dumps(SUFFIXES)]
        session.receive(encode_commands(commands, "latin-1"))
        while calls := session.calls():
            for number, call in calls:  # an entry for each call checks the memory limit most often
                index, usable = node.position.index + 1, VersionEnabled(version=NEWEST)
                batch = BatchExecutor(
                    node.applied.keyspace,
                    index=index,
                    now_ms=node.now_ms,
                    memory_max=self.limit,
                    usable=usable,
                    missing_keys=self._missing_keys,
                )
                reply = batch.execute(call)
                if (changes := batch.for_log()) or commands[0][0] == "WATCH":
                    node.commit(Entry(term=node.term, batch=Batch(changes=changes, answers=(), unix_ms=node.now_ms)))
                session.answer(number, reply)
        reader = hiredis.Reader(encoding="latin-1")
        reader.feed(session.outgoing())
        return [reader.gets() for _ in commands]

    @property
    def used(self) -> int:
        return self.node.applied.keyspace.bytes

    def snapshot(self, index=None) -> dict:
        """Return the keys by database and name, and the code of the libraries by None and their name."""
        records = self.node.states[index or self.node.position.index].items()
        with open_export((name.encode("latin-1"), text.encode("latin-1")) for name, text in records) as export:
            found = list(export.contents())
        libraries = {(None, each.code.split()[1][5:]): each.code for each in found if not isinstance(each, Key)}
        return self.live(normalized(each for each in found if isinstance(each, Key)) | libraries)

    def live(self, state) -> dict:
        now_ms = self.node.now_ms
        return {name: each for name, each in state.items() if name[0] is None or (each.expires_at_ms or 2**62) > now_ms}


def random_write(cluster, random) -> None:
    db, name, word = random.choice([0, 0, 1]), random.choice(NAMES), random.choice("xyz")
    many = [f"{word * random.choice([1, 300])}{number}" for number in range(random.choice([1, 3, 12]))]
    pairs = [each for number, member in enumerate(many) for each in (number, member)]
    owned, stream = f"object:Shop:{name[0]}{random.choice(SUFFIXES)}", f"{name[0]}stream"
    function = f"redis.register_function('{random.choice('fg')}', function() return '{word}' end)"
    holder = (
        "EVAL",
        random.choice([ephemeral._WRITE, ephemeral._DELETE]),
        1,
        f"{name[0]}service",
        HOUR_MS,
        word,
        *"xyz",
    )
    commands = random.choice(
        [
            *[[("DEL", name), ("SET", name, "".join(many))]] * 2,
            [("DEL", name), ("RPUSH", name, *many)],
            [("DEL", name), ("SADD", name, *many)],
            [("DEL", name), ("ZADD", name, *pairs)],
            [("DEL", name), ("HSET", name, *pairs), ("HPEXPIRE", name, HOUR_MS, "FIELDS", 1, 0)],
            [("HSET", name, word, word), ("RPUSH", name, word), ("APPEND", name, word), ("ZINCRBY", name, 0.1, word)],
            [("PEXPIRE", name, random.choice([2500, HOUR_MS]))],
            [("DEL", random.choice([name, owned, stream]))],
            *[[("HSET", owned, *pairs)]] * 3,
            [
                *(("XADD", stream, "*", "f", each) for each in many),
                ("XGROUP", "CREATE", stream, "g", 0),
                ("XREADGROUP", "GROUP", "g", word, "COUNT", 2, "STREAMS", stream, ">"),
            ],
            *[[("XAUTOCLAIM", stream, "g", word, 0, 0)]] * 2,
            [("XSETID", stream, f"{cluster.node.now_ms}-99")],
            *[[("FUNCTION", "LOAD", "REPLACE", f"#!lua name={name[0]}\n{function}")]] * 2,
            [("FUNCTION", "DELETE", name[0])],
            *[[holder]] * 2,
        ]
        + [[random.choice([("FLUSHDB",), ("FLUSHALL",), ("SWAPDB", 0, 1)])]] * (random.random() < 0.4)
    )
    cluster.node.now_ms += 100
    for command in commands:
        cluster.run(db, *command)


def unit_of(name):
    """Return what changes atomically: a key, a library or an object."""
    return name[0], name[1].partition("/")[0]


def expected_undo(then, now, options) -> dict:
    db = int(options[options.index("--db") + 1]) if "--db" in options else None
    result = dict(now)
    for unit in {unit_of(name) for name in then}:
        if unit[0] is None:
            is_selected = db is None and "--match" not in options
        else:
            names = [unit[1], *(name[1] for name in then if unit_of(name) == unit)]
            is_matched = "--match" not in options or any(fnmatchcase(each, options[-1]) for each in names)
            is_selected = db in {None, unit[0]} and is_matched and not unit[1].endswith("service")
        if is_selected and not ("--only-missing" in options and unit in map(unit_of, now)):
            result = {name: each for name, each in result.items() if unit_of(name) != unit}
            result |= {name: each for name, each in then.items() if unit_of(name) == unit}
    return result


def later_objects(then, now, options) -> set:
    """Return the objects that only `now` has, in the databases of which the undo selects an object."""
    restored = {unit_of(name) for name in expected_undo(then, {}, options) if name[1].startswith("object:")}
    objects = {unit_of(name) for name in now if name[1].startswith("object:")} - set(map(unit_of, then))
    return {each for each in objects if each[0] in {db for db, _ in restored}}


def has_conflicts(then, now, options) -> bool:
    overwritten = changed_units(now, expected_undo(then, now, options)) & set(map(unit_of, now))
    has_chosen = "--replace" in options or "--only-missing" in options
    return not has_chosen and bool(overwritten or later_objects(then, now, options))


def listed_units(lines) -> set:
    found = (re.fullmatch(r'(?:create|replace|delete) (\w+) "(.*)"(?: in database (\d+))?', each) for each in lines)
    return {
        unit_of((None if each[1] == "library" else int(each[3] or 0), each[2].replace("\\xe4", "\xe4")))
        for each in found
        if each
    }


def revert_in(lines) -> list[str]:
    return shlex.split(lines[-1].partition("typed-raft import ")[2])


def changed_units(before, after) -> set:
    return {unit_of(name) for name in before.keys() | after.keys() if before.get(name) != after.get(name)}


@pytest.fixture
def rig(tmp_path, monkeypatch):
    rig = Rig(tmp_path, monkeypatch)
    yield rig
    rig.node.storage.close()


@pytest.fixture
def cluster(rig):
    return Cluster(rig.node)


@pytest.fixture
def run(rig, cluster, monkeypatch, capsys):
    """A function that runs an import, and returns its exit code, the lines of its output, and its errors."""
    sync = rig.node.storage.sync
    monkeypatch.setattr(rig.node.storage, "sync", lambda: None)  # once per import is enough
    monkeypatch.setattr(parts, "ITEMS_MAX", 8)
    monkeypatch.setattr(target.Target.retry, "__defaults__", (0,))
    monkeypatch.setattr(target, "NodeClient", cluster.connect)
    monkeypatch.setattr(target.Target, "now_ms", lambda _: rig.node.now_ms)
    monkeypatch.setattr(import_, "node_from", lambda _: (rig.node.address, Access(), ()))

    def run(*words):
        sync()
        rig.tick(0)
        code, output = import_.main(list(words)), capsys.readouterr()
        return code, output.out.splitlines(), output.err

    return run


@pytest.fixture
def meanwhile(monkeypatch):
    """A list of functions, which stand for the application. The next import calls them after its writes."""
    actions, write = [], Importer.write

    def write_and_act(*given):
        write(*given)
        while actions:
            actions.pop()()

    monkeypatch.setattr(Importer, "write", write_and_act)
    return actions


@pytest.fixture
def play(rig, cluster, run):
    """A function that plays one history, undo and revert on the rig, and counts what has happened."""

    def checked(words, expected, outcomes) -> list[str] | None:
        """Run an import after its dry run. Return its output, or None if it is refused."""
        before = cluster.snapshot()
        dry_code, listed, error = run(*words, "--dry-run")
        assert cluster.snapshot() == before
        code, lines, real_error = run(*words)
        assert (code, real_error.partition("To undo")[0]) == (dry_code, error), (
            f"the dry run did not predict the outcome: {real_error}"
        )
        if code:
            assert (cluster.snapshot(), "Nothing was written" in error) == (before, True)
            assert re.search("would need|already exists", error)
            outcomes["refused"] += 1
            return None
        assert cluster.snapshot() == expected, "the result differs from the model's"
        assert listed_units(listed) == changed_units(before, expected), "the dry run lists other changes"
        assert cluster.used <= (cluster.limit or 2**62) or expected.items() <= before.items(), "the memory is full"
        numbers = [re.findall(r"\d+", line) for each in (listed, lines) for line in each if line.startswith("Keys ")]
        assert numbers[0] == numbers[1]
        assert int(numbers[0][0]) == sum(name[0] is not None for name in expected.keys() - before.keys())
        outcomes["changes"] += len(changed_units(before, expected))
        return lines

    def play(seed: int) -> Counter:
        random, outcomes, history = Random(seed), Counter(), []
        cluster.limit = None
        for _ in range(40):
            random_write(cluster, random)
            history.append(rig.node.position.index)
        for _ in range(3):
            index = random.choice(history[10:])
            options = [
                *random.choice([["--replace"], ["--replace"], ["--only-missing"], []]),
                *random.choice([[], [], ["--db", random.choice("01")]]),
                *random.choice([[], [], [], ["--match", "a*"], ["--match", "*:a"], ["--match", "*/notes"]]),
            ]
            now = cluster.snapshot()
            expected = expected_undo(cluster.snapshot(index), now, options)
            cluster.limit = random.choice([None, cluster.used + 1, int(cluster.used * random.uniform(0.9, 2)) + 1])
            words = [str(rig.archive), "db1:7001", "--until", str(index), *options]
            if has_conflicts(cluster.snapshot(index), now, options):
                code, _, error = run(*words)
                assert (code, "Conflicts with later writes" in error, cluster.snapshot()) == (1, True, now)
                continue
            lines = checked(words, expected, outcomes)
            if lines is None or expected == now:
                continue
            cluster.limit = None
            words = revert_in(lines)
            # Writes to keys that the undo has left alone count as made during it.
            spared = {(db, name) for db in (0, 1) for name in (*NAMES, "newer", "object:Shop:a", "object:Shop:b")}
            for db, name in random.sample(sorted(spared - changed_units(now, expected)), 2):
                key = name + random.choice(SUFFIXES) * name.startswith("object:")
                cluster.run(db, "DEL", key)
                cluster.run(db, *random.choice([("SET", key, "new"), ("HSET", key, "new", index), ("DEL", key)]))
                now = {each: value for each, value in now.items() if each != (db, key)}
                now |= {each: value for each, value in cluster.snapshot().items() if each == (db, key)}
            words[-1] = f"{words[-1].partition('-')[0]}-{rig.node.position.index}"
            cluster.limit = random.choice([None, None, int(cluster.used * random.uniform(0.9, 1.5)) + 1])
            outcomes["reverted"] += checked(words, now, outcomes) is not None
        return outcomes

    return play


@pytest.mark.parametrize("seed", range(sized(100)))
def test_undo_equals_the_model_as_its_dry_run_said_and_can_be_undone(play, seed) -> None:
    print(dict(play(seed)))


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("owner", "name", "wrong", "failure"),
    [
        (comparison, "_stream_probes", lambda *_: (), "differs from the model"),
        (memory.MemoryPlan, "problems", lambda _: (), "did not predict|memory is full"),
        (overwritten.Overwritten, "_copy", lambda *_: None, "differs from the model|was changed after the undo"),
        (removals.Removals, "write", lambda *_: None, "differs from the model"),
        (stored_input.StoredInput, "is_ephemeral", lambda *_: False, "differs from the model"),
    ],
)
@pytest.mark.repeat
def test_generated_undos_find_a_planted_fault(play, monkeypatch, owner, name, wrong, failure) -> None:
    monkeypatch.setattr(owner, name, wrong)
    with pytest.raises(AssertionError, match=failure):
        list(map(play, range(30)))


@pytest.fixture
def undo(rig, cluster):
    """The arguments of an undo that restores the deleted key `a`."""
    cluster.run(0, "SET", "a", "old")
    index = rig.node.position.index
    cluster.run(0, "DEL", "a")
    return str(rig.archive), "db1:7001", "--until", str(index)


def test_revert_deletes_a_key_that_had_replaced_a_hash_whose_fields_have_expired(cluster, run, undo) -> None:
    cluster.run(0, "HSET", "a", "field", "new")
    cluster.run(0, "HPEXPIRE", "a", 60_000, "FIELDS", 1, "field")
    _, lines, _ = run(*undo, "--replace")
    cluster.node.now_ms += 60_000
    assert (run(*revert_in(lines))[0], cluster.run(0, "EXISTS", "a")) == (0, 0)


def test_revert_keeps_the_new_value_of_a_key_that_only_expired_during_the_undo(cluster, run, undo, monkeypatch) -> None:
    def write_batch(*given, real=writing.write_batch, **named):
        cluster.node.now_ms += 60_000
        cluster.run(0, "DEL", "session")
        real(*given, **named)

    cluster.run(0, "SET", "session", "first", "PX", 60_000)
    monkeypatch.setattr(writing, "write_batch", write_batch)
    _, lines, _ = run(*undo)
    cluster.run(0, "SET", "session", "second")
    assert (run(*revert_in(lines))[0], cluster.run(0, "MGET", "a", "session")) == (0, [None, "second"])


def test_revert_keeps_what_the_application_wrote_during_the_undo(cluster, run, undo, meanwhile) -> None:
    cluster.run(0, "MSET", "visits", 1, "login", "ann")
    meanwhile += (lambda each=each: cluster.run(0, *each.split()) for each in ("INCR visits", "DEL login", "SET b 1"))
    meanwhile.append(lambda: cluster.run(1, "FLUSHDB"))
    _, lines, _ = run(*undo)
    assert run(*revert_in(lines))[0] == 0
    assert cluster.run(0, "MGET", "a", "visits", "login", "b") == [None, "2", None, "1"]


@pytest.mark.parametrize("interruption", [RefusedError("Refused."), OSError("Input/output error"), KeyboardInterrupt()])
def test_interrupted_undo_is_reverted_without_the_keys_that_it_had_not_reached(
    rig, cluster, run, monkeypatch, interruption
):
    def write_batch(*given, real=writing.write_batch, **named):
        real(*given, **named)
        cluster.run(1, "INCR", "unreached")
        raise interruption

    cluster.run(0, "SET", "a", "old")
    cluster.run(1, "INCR", "unreached")
    index = rig.node.position.index
    cluster.run(0, "DEL", "a")
    cluster.run(1, "INCR", "unreached")
    monkeypatch.setattr(writing, "write_batch", write_batch)
    code, _, error = run(str(rig.archive), "db1:7001", "--until", str(index), "--replace")
    assert (code != 0, run(*revert_in(error.splitlines()[:2]))[0]) == (True, 0)
    assert (cluster.run(0, "GET", "a"), cluster.run(1, "GET", "unreached")) == (None, "3")


def test_revert_spares_an_object_that_was_first_changed_after_the_check(rig, cluster, run, monkeypatch, meanwhile):
    def check(*given, real=Importer.check):
        real(*given)
        cluster.run(0, "HSET", "object:Shop:a", "count", 2)

    cluster.run(0, "SET", "a", "old")
    cluster.run(0, "HSET", "object:Shop:a", "count", 1)
    index = rig.node.position.index
    cluster.run(0, "DEL", "a")
    meanwhile.append(lambda: cluster.run(0, "HSET", "object:Shop:a", "count", 3))
    with monkeypatch.context() as patch:
        patch.setattr(Importer, "check", check)
        _, lines, _ = run(str(rig.archive), "db1:7001", "--until", str(index), "--replace")
    assert run(*revert_in(lines))[0] == 0
    assert (cluster.run(0, "GET", "a"), cluster.run(0, "HGET", "object:Shop:a", "count")) == (None, "3")


def test_revert_restores_an_object_that_lacked_the_matched_key(rig, cluster, run) -> None:
    cluster.run(0, "HSET", "object:Shop:a/orders", "1", "ann")
    index = rig.node.position.index
    cluster.run(0, "FLUSHALL")
    cluster.run(0, "HSET", "object:Shop:a", "count", 2)
    before = cluster.snapshot()
    _, lines, _ = run(str(rig.archive), "db1:7001", "--until", str(index), "--replace", "--match", "*/orders")
    assert (run(*revert_in(lines))[0], cluster.snapshot()) == (0, before)


def test_revert_restores_a_deleted_key_of_an_object_whose_class_is_gone(rig, cluster, run, monkeypatch) -> None:
    cluster.run(0, "HSET", "object:Shop:a", "count", 0)
    index = rig.node.position.index
    cluster.run(0, "HSET", "object:Shop:a/orders", "1", "ann")
    before = cluster.snapshot()
    _, lines, _ = run(str(rig.archive), "db1:7001", "--until", str(index), "--replace")
    monkeypatch.setattr(ObjectKeys, "_ask_class", lambda *_: None)
    assert (run(*revert_in(lines))[0], cluster.snapshot()) == (0, before)


@pytest.mark.parametrize("option", ["--replace", "--only-missing"])
@pytest.mark.parametrize(
    "write",
    [
        ("SET", "a", "later"),
        ("DEL", "a"),
        ("EXPIRE", "a", 1000),
        ("RPUSH", "l\xe4ng", "later"),
        ("HSET", "object:Shop:a", "count", 2),
        ("HSET", "object:Shop:a/orders", "1", "ann"),
        ("FUNCTION", "LOAD", "REPLACE", "#!lua name=one\nredis.register_function('f', function() return 2 end)"),
    ],
)
def test_revert_overwrites_a_later_write_only_if_asked(rig, cluster, run, option, write) -> None:
    cluster.run(0, "SET", "a", "old")
    cluster.run(0, "RPUSH", "l\xe4ng", *range(30))
    cluster.run(0, "HSET", "object:Shop:a", "count", 1)
    cluster.run(0, "FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('f', function() return 1 end)")
    index = rig.node.position.index
    cluster.run(0, "FLUSHALL")
    cluster.run(0, "FUNCTION", "FLUSH")
    words = revert_in(run(str(rig.archive), "db1:7001", "--until", str(index), option)[1])
    cluster.run(0, *write)
    now = cluster.snapshot()
    if write[0] != "DEL":  # the revert would delete that key too
        code, _, error = run(*words)
        assert (code, "Conflicts with later writes: 1." in error, cluster.snapshot()) == (1, True, now)
        words.append("--replace")
    assert (run(*words)[0], cluster.snapshot()) == (0, {})


def test_revert_may_be_repeated_but_brings_back_no_key_that_was_deleted_later(cluster, run, undo) -> None:
    cluster.run(0, "SET", "a", "new")
    words = revert_in(run(*undo, "--replace")[1])
    assert (run(*words)[0], run(*words)[0], cluster.run(0, "GETDEL", "a")) == (0, 0, "new")
    code, _, error = run(*words)
    assert (code, 'key "a" was changed after the undo' in error, cluster.snapshot()) == (1, True, {})


def test_dry_run_for_a_file_lists_a_key_that_stays_although_it_would_be_replaced(cluster, run, tmp_path) -> None:
    cluster.run(0, "SET", "a", "new")
    (path := tmp_path / "keys.jsonl").write_text('{"key":"a","value":"old","expires_at_ms":1}')
    _, lines, _ = run(str(path), "db1:7001", "--match", "a", "--replace", "--dry-run")
    assert 'keep key "a": its old TTL has run out' in lines


def test_revert_refuses_entries_that_precede_the_state_of_the_undo(cluster, run, undo) -> None:
    code, _, error = run(*undo, "--revert", f"{undo[-1]}-{undo[-1]}")
    assert (code, "No undo with these options" in error) == (2, True)


def test_undo_keeps_a_key_whose_old_ttl_runs_out_after_the_check(rig, cluster, run, monkeypatch) -> None:
    def write(*given, real=Importer.write):
        cluster.node.now_ms += 60_000
        real(*given)

    cluster.run(0, "SET", "session", "old", "PX", 60_000)
    index = rig.node.position.index
    cluster.run(0, "SET", "session", "new")
    monkeypatch.setattr(Importer, "write", write)
    code, _, _ = run(str(rig.archive), "db1:7001", "--until", str(index), "--replace")
    assert (code, cluster.run(0, "GET", "session")) == (0, "new")


def test_revert_with_other_options_than_the_undo_is_refused(run, undo) -> None:
    code, _, error = run(*revert_in(run(*undo)[1]), "--match", "b*")
    assert (code, "No undo with these options" in error) == (2, True)


def test_undo_without_receipts_is_not_reverted(rig, cluster, run, undo, monkeypatch) -> None:
    monkeypatch.setattr(receipts.Receipts, "begin", lambda *_: None)
    first = rig.node.position.index + 1
    run(*undo)
    cluster.run(0, "SET", "b", "new")
    code, _, error = run(*undo, "--revert", f"{first}-{rig.node.position.index}")
    assert (code, "No undo with these options" in error, cluster.run(0, "GET", "b")) == (2, True, "new")


def test_undo_of_a_user_with_a_key_pattern_is_reverted(cluster, run, undo, monkeypatch) -> None:
    cluster.run(0, "ACL", "SETUSER", "ann", "on", "nopass", "~a*", "+@all", "-mset")
    execute = BatchExecutor.execute
    monkeypatch.setattr(BatchExecutor, "execute", lambda self, call: execute(self, replace(call, user="ann")))
    assert "NOPERM" in str(cluster.run(0, "SET", "b", 1))
    assert (run(*revert_in(run(*undo)[1]))[0], cluster.run(0, "DBSIZE")) == (0, 0)


@pytest.fixture
def undo_of_objects(rig, cluster):
    """The arguments of an undo that restores two deleted objects."""
    for name in "ab":
        cluster.run(0, "HSET", f"object:Shop:{name}", "field", "old")
    index = rig.node.position.index
    cluster.run(0, "DEL", "object:Shop:a", "object:Shop:b")
    return str(rig.archive), "db1:7001", "--until", str(index)


@pytest.mark.parametrize("has_headroom", [False, True])
def test_revert_above_the_memory_limit_pauses_or_stops(cluster, run, undo_of_objects, monkeypatch, has_headroom):
    words = revert_in(run(*undo_of_objects)[1])
    before, cluster.limit = cluster.snapshot(), 1
    if not has_headroom:
        monkeypatch.setattr("kvstore.keyspace.memory_limit.HEADROOM_BYTES_MIN", 0)
    first = cluster.node.position.index
    code, _, error = run(*words)
    if has_headroom:
        assert (code, cluster.snapshot()) == (0, {})
        states = map(cluster.snapshot, range(first, cluster.node.position.index))
        assert {*before, (0, "object:Shop:/$paused")} in map(set, states)
    else:
        assert (code, "must pause" in error, "OOM" in error, cluster.snapshot()) == (1, True, True, before)


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_undo_of_objects_succeeds_at_the_lowest_limit_of_its_dry_run(rig, cluster, run, is_interrupted) -> None:
    """The keys that pause the classes need memory too, but only once."""
    for db in range(3):
        cluster.run(db, "HSET", "object:Shop:a", "field", "old")
    then, undo = cluster.snapshot(), (str(rig.archive), "db1:7001", "--until", str(rig.node.position.index))
    cluster.run(0, "FLUSHALL")

    def is_accepted(limit) -> bool:
        cluster.limit = limit
        return run(*undo, "--dry-run")[0] == 0

    cluster.limit = bisect_left(range(10_000), True, lo=1, key=is_accepted)
    if is_interrupted:
        with patch.object(Importer, "_write_objects", side_effect=RefusedError("An outage.")):
            assert "Timers stay paused" in run(*undo)[2]
    code, _, error = run(*undo)
    assert (code, cluster.snapshot()) == (0, then), error


def test_undo_leaves_a_pause_that_was_set_by_hand(cluster, run, undo_of_objects) -> None:
    cluster.run(0, "SET", "object:Shop:/$paused", "manual")
    code, _, error = run(*undo_of_objects)
    assert (code, "keeps timers paused" in error, cluster.run(0, "DBSIZE")) == (0, True, 3)


class Application:
    """Writes between the requests of an undo, loses replies, and interrupts it. It notes what each request changes."""

    def __init__(self, cluster, random, source) -> None:
        self._cluster, self._random = cluster, random
        self._keys = [each for name, each in source.items() if name[0] is not None and "service" not in name[1]]
        self.overwritten, self.created, self.written_later = {}, set(), {}

    def lost_by(self, now, expected) -> set:
        """Return the keys that a write after the undo's has changed, and that would lose that value."""
        return {name for name, old in self.written_later.items() if old != now.get(name) != expected.get(name)}

    def data(self) -> dict:
        return {name: each for name, each in self._cluster.snapshot().items() if "typed-raft" not in name[1]}

    def connect(self, *_, **__) -> SimpleNamespace:
        client = self._cluster.connect()
        client.ask_all = lambda commands, ask=client.ask_all: self._ask_all(ask, commands)
        return client

    def _ask_all(self, ask, commands) -> list[object]:
        random = self._random
        if not commands or commands[0][0] not in {"WATCH", "MULTI"}:
            return ask(commands)
        if self._keys and random.random() < 0.4:
            key = random.choice(self._keys)
            items = [tuple(map(str, item)) for item in key.value.items]
            same = writing.set_command(key._replace(value=key.value._replace(items=items)), replaces=True)
            others = ("HSET", key.name, "new", random.random()), ("SET", key.name, random.random()), ("DEL", key.name)
            if unit_of(name := (key.db, key.name)) in self.overwritten:
                self.written_later.setdefault(name, self.data().get(name))
            self._cluster.run(key.db, *random.choice([same, same, *others]))
        before, first = self.data(), self._cluster.node.position.index
        replies = ask(commands)
        self._note(before, first)
        if commands[0][0] == "MULTI" and random.random() < 0.15:
            raise random.choice([KeyboardInterrupt(), ClusterError("lost"), ClusterError("lost")])
        return replies

    def _note(self, before, first) -> None:
        """Go by the records, since a write may repeat the value that a key has."""
        node, after = self._cluster.node, self.data()
        records = node.states[node.position.index].items() - node.states[first].items()
        written = {key_of(name) for name, _ in records if name.startswith("k/") and "typed-raft" not in name}
        self.created |= {name for name in after.keys() - before.keys() if name[0] is not None}
        for unit in changed_units(before, after) | set(map(unit_of, written)):
            self.overwritten.setdefault(unit, {name: each for name, each in before.items() if unit_of(name) == unit})


@pytest.mark.parametrize("seed", range(sized(100)))
def test_revert_takes_back_exactly_the_writes_of_an_undo_beside_other_writers(rig, cluster, run, monkeypatch, seed):
    random = Random(seed)
    for _ in range(40):
        random_write(cluster, random)
    cluster.run(0, "SET", "lost", "old")
    index, options = rig.node.position.index, random.choice([["--replace"], ["--only-missing"]])
    cluster.run(0, *random.choice([("FLUSHALL",), ("FLUSHDB",), ("DEL", "lost")]))
    for _ in range(5):
        random_write(cluster, random)
    application = Application(cluster, random, cluster.snapshot(index))
    with monkeypatch.context() as patch:
        patch.setattr(target, "NodeClient", application.connect)
        patch.setattr(target, "RETRY_S", 0)
        patch.setattr(target.Target.retry, "__defaults__", (60,))
        code, lines, error = run(str(rig.archive), "db1:7001", "--until", str(index), *options)
    assert code in {0, 130}, error
    if "Nothing was written" in error:
        assert not application.overwritten
        return
    if options == ["--only-missing"] and not code:
        assert f"Keys created: {len(application.created)};" in "".join(lines)
    expected = {name: each for name, each in application.data().items() if unit_of(name) not in application.overwritten}
    for each in application.overwritten.values():
        expected |= each
    for db in (0, 1):
        expected.pop((db, "object:Shop:/$paused"), None)  # the revert also ends the pause of an interrupted undo
    words, now = revert_in(lines or error.splitlines()[:2]), cluster.snapshot()
    code, _, error = run(*words)
    if code:
        assert (code, "Conflicts with later writes" in error, cluster.snapshot()) == (1, True, now)
        assert application.written_later
        code, _, error = run(*words, "--replace")
    else:
        assert not application.lost_by(now, expected), "the revert has overwritten a later write"
    assert (code, cluster.snapshot()) == (0, expected), error


def code_of(word: str, name: str = "one") -> str:
    return f"#!lua name={name}\nredis.register_function('{name}', function() return '{word}' end)"


LATER_WRITES = {
    "string": ("APPEND", "string", "new"),
    "deleted string": ("DEL", "string"),
    "large": ("RPUSH", "large", "new"),
    "created": ("APPEND", "created", "new"),
    "recreated": ("EXPIRE", "created", 3600),
    "object": ("HSET", "object:Shop:small", "new", 1),
    "new key of an object": ("HSET", "object:Shop:small/notes", "new", 1),
    "large object": ("HSET", "object:Shop:large/orders", "new", 1),
    "created object": ("HSET", "object:Shop:created", "new", 1),
    "library": ("FUNCTION", "LOAD", "REPLACE", code_of("new")),
    "deleted library": ("FUNCTION", "DELETE", "one"),
    "created library": ("FUNCTION", "LOAD", "REPLACE", code_of("new", "two")),
}


@pytest.fixture
def undone(rig, cluster, run):
    """A function that undoes changes of every kind, and returns the data before that, and the command of the revert."""

    def fill(word: str) -> None:
        cluster.run(0, "FLUSHALL")
        cluster.run(0, "FUNCTION", "FLUSH")
        cluster.run(0, "MSET", "string", word, "other", word)
        cluster.run(0, "RPUSH", "large", *[word] * 10)
        cluster.run(0, "HSET", "object:Shop:small", "day", word)
        cluster.run(0, "HSET", "object:Shop:large/orders", *(each for field in range(10) for each in (field, word)))
        cluster.run(0, "FUNCTION", "LOAD", code_of(word))

    def undone():
        fill("monday")
        cluster.run(0, "SET", "created", "monday")
        cluster.run(0, "HSET", "object:Shop:created", "day", "monday")
        cluster.run(0, "FUNCTION", "LOAD", code_of("monday", "two"))
        index = rig.node.position.index
        fill("tuesday")
        before = cluster.snapshot()
        return before, revert_in(run(str(rig.archive), "db1:7001", "--until", str(index), "--replace")[1])

    return undone


def before_request(cluster, monkeypatch, is_due, action) -> None:
    """Call `action` once, before the first request of the import for which `is_due` is true."""
    real, actions = Cluster._ask_all, [action]

    def ask_all(session, commands):
        if actions and is_due(commands):
            actions.pop()()
        return real(cluster, session, commands)

    monkeypatch.setattr(cluster, "_ask_all", ask_all)


@pytest.mark.parametrize("moment", ["after the check", "before its transaction", "with a lost connection"])
@pytest.mark.parametrize("write", LATER_WRITES.values(), ids=LATER_WRITES)
def test_revert_keeps_and_names_a_write_that_is_made_while_it_runs(cluster, run, undone, monkeypatch, write, moment):
    before, revert = undone()
    unit = (None, write[-1].partition("name=")[2][:3] or "one") if write[0] == "FUNCTION" else unit_of((0, write[1]))
    written = []

    def is_due(commands) -> bool:
        if moment == "after the check":
            return commands[0][0] == "WATCH"
        names = ("FUNCTION",) if unit[0] is None else (unit[1], write[1])
        return commands[0] == ("MULTI",) and any(each in names for words in commands for each in words)

    def act() -> None:
        cluster.run(0, *write)
        written.append(
            {name: each for name, each in cluster.snapshot().items() if writing.STAGING_SUFFIX not in name[1]}
        )
        if moment == "with a lost connection" and unit[0] is not None:
            raise ClusterError("lost")

    monkeypatch.setattr(target.Target.retry, "__defaults__", (60,))
    monkeypatch.setattr(target, "RETRY_S", 0)
    before_request(cluster, monkeypatch, is_due, act)
    code, _, error = run(*revert)
    assert (code, f'"{unit[1]}"' in error, "--replace overwrites" in error) == (1, True, True), error
    assert unit not in changed_units(written[0], cluster.snapshot()), "the write is lost"
    if unit[0] is not None:
        assert changed_units(before, cluster.snapshot()) == {unit}, "everything else is reverted"
    assert (run(*revert, "--replace")[0], cluster.snapshot()) == (0, before)


def test_revert_notices_a_write_although_its_connection_fails_during_the_comparison(cluster, run, undone, monkeypatch):
    (_, revert), requests = undone(), []

    def is_due(commands) -> bool:
        requests.append(commands[0])
        return ("WATCH", "large") in requests and commands[0] == ("LLEN", "large")

    def act() -> None:
        cluster.run(0, "LSET", "large", 0, "new")
        raise ClusterError("lost")

    monkeypatch.setattr(target.Target.retry, "__defaults__", (60,))
    before_request(cluster, monkeypatch, is_due, act)
    assert (run(*revert)[0], cluster.run(0, "LINDEX", "large", 0)) == (1, "new")


def test_revert_that_stops_part_way_says_what_it_has_done_and_can_be_repeated(cluster, run, undone, monkeypatch):
    def fail() -> None:
        raise ClusterError("lost")

    before, revert = undone()
    before_request(cluster, monkeypatch, lambda commands: ("WATCH", "large") in commands, fail)
    code, _, error = run(*revert)
    assert (code, "run it again to continue" in error) == (1, True)
    assert re.search("Written or deleted so far: [1-9] keys? and 1 object, and the libraries", error)
    assert (run(*revert)[0], cluster.snapshot()) == (0, before)


def test_undo_keeps_a_library_that_is_loaded_while_it_runs(rig, cluster, run, monkeypatch) -> None:
    cluster.run(0, "FUNCTION", "LOAD", code_of("old"))
    index = rig.node.position.index
    cluster.run(0, "FUNCTION", "FLUSH")

    def is_due(commands) -> bool:
        return ("FUNCTION", "LOAD", "REPLACE", code_of("old")) in commands

    before_request(cluster, monkeypatch, is_due, lambda: cluster.run(0, "FUNCTION", "LOAD", code_of("new")))
    assert (run(str(rig.archive), "db1:7001", "--until", str(index))[0], cluster.run(0, "FCALL", "one", 0)) == (
        1,
        "new",
    )
