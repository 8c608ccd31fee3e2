"""The importer against the store's own command execution, with requests and replies that get lost."""

import itertools

import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.rdb.model import Consumer, Group, Key, Library, Pending, StreamState, Value
from protocol.net.address import HostPort
from tests.kvstore.commands.reference import request
from tests.typed_raft.import_export.faulty_store import Cluster, normalized
from typed_raft.admin.node_client import Access
from typed_raft.import_export import parts, target
from typed_raft.import_export.errors import RefusedError

FAR = 4_102_444_800_000
LIBRARY = Library("#!lua name=a\nredis.register_function('f', function() return 1 end)")


def data() -> list[Key | Library]:
    """Return every type, in a small and in a large key."""
    keys = [Key(0, "plain", None, Value("string", [("\xff",)])), Key(0, "ttl", FAR, Value("string", [("v",)]))]
    for db, size, end in ((0, 1, None), (1, 12, FAR)):
        names = [str(number) for number in range(1, size + 1)]
        consumer = Consumer("c", 5, 4, [Pending("0-1", 3, 2), Pending("1-0", 3, 1)])
        values = [
            Value("hash", [(name, "v", str(FAR + int(name))) if int(name) % 2 else (name, "v") for name in names]),
            Value("list", [(name,) for name in names]),
            Value("set", [(name,) for name in names]),
            Value(
                "stream",
                [(f"{name}-0", "f", name) for name in names],
                StreamState("99-0", "0-1", 50, [Group("g", "1-0", 2, [consumer])]),
            ),
            Value("zset", [(f"0.{name}", name) for name in names]),
        ]
        keys += (Key(db, value.type, end, value) for value in values)
    return [LIBRARY, *keys]


@pytest.fixture
def new_cluster(monkeypatch):
    monkeypatch.setattr(parts, "ITEMS_MAX", 8)
    monkeypatch.setattr(target, "RETRY_S", 0)

    def new() -> Cluster:
        cluster = Cluster()
        monkeypatch.setattr(target, "NodeClient", cluster.connect)
        return cluster

    return new


@pytest.mark.sweep
@pytest.mark.parametrize(("executes", "replaces"), [(False, False), (True, False), (True, True)])
def test_import_writes_data_once_whichever_request_has_an_unknown_outcome(new_cluster, executes, replaces):
    for number in itertools.count(1):
        cluster = new_cluster()
        cluster.fault_at, cluster.executes = number, executes
        cluster.run(data(), replaces=replaces)
        assert cluster.contents() == normalized(data()), number
        if cluster.requests < number:
            break
    assert number > 40


def test_import_does_not_continue_in_another_cluster_after_a_lost_connection(new_cluster):
    cluster = new_cluster()
    connection = target.Target(HostPort(host="node", port=1), Access())
    connection.close()
    cluster.id = "second"
    with pytest.raises(RefusedError, match="node:1 belongs to cluster second, not to cluster first"):
        connection.retry(0, lambda: connection.ask_once([("SET", "a", "1")]), timeout_s=0)
    assert not cluster.records


@pytest.mark.sweep
def test_an_import_that_is_killed_anywhere_leaves_whole_keys_and_can_run_again(new_cluster):
    expected = normalized(data())
    for number in itertools.count(1):
        cluster = new_cluster()
        cluster.fault_at, cluster.fault = number, SystemExit()
        try:
            cluster.run(data())
            break
        except SystemExit:
            assert all(expected[name] == each for name, each in cluster.contents().items() if name in expected)
        cluster.run(data())
        assert cluster.contents() == expected, number
    cluster.fault_at = -1
    assert (number > 40, cluster.run(data()).tally.unchanged) == (True, 12)


@pytest.mark.parametrize("db", ["0", "1"])
@pytest.mark.parametrize(
    "change",
    [
        "HSET hash 1 other",
        "HPERSIST hash FIELDS 1 1",
        "LSET list -1 other",
        "RPUSH list more",
        "SADD set more",
        "PEXPIRE set 999999",
        "SET set string",
        "ZINCRBY zset 1 1",
        "XADD stream * f v",
        "XACK stream g 1-0",
        "XCLAIM stream g other 0 1-0 JUSTID",
        "XCLAIM stream g c 0 1-0",
        "XSETID stream 100-0",
        "XSETID stream 99-0 ENTRIESADDED 51",
        "XSETID stream 99-0 MAXDELETEDID 0-2",
    ],
)
def test_import_overwrites_a_differing_key_only_on_request(new_cluster, db, change):
    cluster = new_cluster()
    cluster.run(data())
    cluster.connect()
    cluster.ours.ask(request("DEL", "plain") + request("SELECT", db) + request(*change.split()))
    before = cluster.contents()
    with pytest.raises(RefusedError, match="Conflicting keys: 1; --replace"):
        cluster.run(data())
    assert (f'"{change.split()[1]}"' in cluster.said[0], cluster.contents()) == (True, before)
    cluster.run(data(), replaces=True)
    assert cluster.contents() == normalized(data())


@pytest.mark.parametrize(("db", "name"), [(0, "plain"), (0, "ttl"), (0, "list"), (1, "list")])
def test_import_does_not_overwrite_a_key_created_after_its_check(new_cluster, db, name):
    cluster = new_cluster()

    def write_theirs() -> None:
        session, cluster.ours.session = cluster.ours.session, ClientConnection(id=2, node=StubNode())
        cluster.ours.ask(request("SELECT", str(db)) + request("SET", name, "theirs"))
        cluster.ours.session = session

    with pytest.raises(RefusedError, match=f'Another client has written the key "{name}"'):
        cluster.run(data(), between=write_theirs)
    assert cluster.contents()[db, name].value.items == [("theirs",)]
    assert not [key for key in cluster.contents() if "typed-raft-import" in str(key)]


def test_import_names_unsupported_keys_before_anything_is_written(new_cluster):
    small = Value("string", [("v",)])
    others = [
        Key(16, "db", None, small),
        Key(0, "n" * 65_537, None, small),
        Key(0, "big\x1b", None, Value("string", [("x" * (8 * 2**20 + 1),)])),
        Key(0, "late", None, Value("set", [*((str(number),) for number in range(30)), ("x" * 8_388_609,)])),
        Key(0, "twice", None, Value("set", [("a",), ("a",)])),
        Library("#!js name=b\n"),
        Key(0, "expired", 1, small),
    ]
    cluster = new_cluster()
    with pytest.raises(RefusedError, match="Unsupported keys: 6; --skip-unsupported"):
        cluster.run([*data(), *others])
    assert cluster.records == {}
    assert 'Unsupported: key "big\\x1b" has a value of 8,388,609 bytes (maximum 8,388,608).' in cluster.said
    importer = cluster.run([*data(), *others], skips_unsupported=True)
    assert (importer.tally.unsupported, importer.tally.expired, importer.tally.counts.total()) == (6, 1, 13)
    assert cluster.contents() == normalized(data())


def test_large_members_are_imported(new_cluster):
    large = "\xff\0" * 50_000
    keys = [*data(), Key(0, "jobs", None, Value("set", [("small",), (large,)]))]
    cluster = new_cluster()
    cluster.run(keys)
    assert cluster.contents() == normalized(keys)


def test_import_beyond_the_memory_limit_is_refused(new_cluster):
    cluster = new_cluster()
    cluster.memory = "maxmemory:1000000\nused_memory:999000"
    with pytest.raises(RefusedError, match=r"--memory is 1\.0 MB"):
        cluster.run(data())
    assert cluster.records == {}
