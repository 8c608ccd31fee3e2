"""An import changes each replicated object atomically, whatever the application and the network do meanwhile."""

import itertools
import json

import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.rdb.model import Key, Value
from protocol.net.address import HostPort
from protocol.objects import KEYS_METHOD, pause_key
from server.backup.selection import Selection
from tests.kvstore.commands.reference import request
from tests.typed_raft.import_export.faulty_store import Cluster, normalized
from typed_raft.admin.node_client import Access
from typed_raft.import_export import parts, target
from typed_raft.import_export.errors import RefusedError
from typed_raft.import_export.importer import Importer
from typed_raft.import_export.memory import MemoryPlan
from typed_raft.import_export.writing import STAGING_SUFFIX

SUFFIXES = ["", "/invoices", "/notes", "/orders", "/small"]
DECLARED = json.dumps(SUFFIXES)
OBJECTS = [(0, "object:Shop:a"), (0, "object:Shop:b"), (0, "object:Shop:large"), (1, "object:Shop:a")]


def hash_of(db, name, size) -> Key:
    return Key(db, name, None, Value("hash", [(str(number), "source") for number in range(size)]))


def source() -> list[Key]:
    """Return objects whose keys are scattered, as in a file of Redis. None has notes."""
    sizes = {"": 1, "/invoices": 20, "/orders": 20, "/small": 7}
    keys = [
        hash_of(db, name + suffix, size if name.endswith("large") else 1)
        for suffix, size in sizes.items()
        for db, name in OBJECTS
        if name.endswith("large") or suffix in {"", "/orders"}
    ]
    return [*keys[:3], Key(0, "plain", None, Value("string", [("v",)])), *keys[3:]]


class Shop(Cluster):
    """A cluster that serves the class `Shop`, and calls `before_request` before each request of the import."""

    keys_reply = DECLARED

    def __init__(self) -> None:
        super().__init__()
        self.before_request = lambda: None

    def _ask_all(self, commands) -> list[object]:
        if commands and commands[0][::2] == ("OCALL_RO", KEYS_METHOD):
            is_declared = self.keys_reply.startswith("[")
            return [self.keys_reply if is_declared else target.ReplyError(self.keys_reply)]
        self.before_request()
        return super()._ask_all(commands)

    def write(self, db, *command) -> None:
        """Execute another client's command."""
        session, self.ours.session = self.ours.session, ClientConnection(id=2, node=StubNode())
        self.ours.ask(request("SELECT", str(db)) + request(*command))
        self.ours.session = session

    def state_of(self, owner) -> dict[object, object]:
        return part_of(self.contents(), owner)


def part_of(contents, owner) -> dict[object, object]:
    db, name = owner
    return {key: value for key, value in contents.items() if key in [(db, name + each) for each in SUFFIXES]}


@pytest.fixture
def new_shop(monkeypatch):
    monkeypatch.setattr(parts, "ITEMS_MAX", 8)
    monkeypatch.setattr(target, "RETRY_S", 0)

    def new(*, has_data=False) -> Shop:
        shop = Shop()
        monkeypatch.setattr(target, "NodeClient", shop.connect)
        for (db, name), suffix in itertools.product(OBJECTS if has_data else (), ("/orders", "/notes")):
            shop.write(db, "HSET", name + suffix, "0", "current")
        return shop

    return new


@pytest.mark.sweep
@pytest.mark.parametrize("replaces", [False, True])
@pytest.mark.parametrize("fault", ["request lost", "reply lost", "killed"])
def test_object_is_always_old_or_new_whichever_request_fails(new_shop, replaces, fault) -> None:
    expected = normalized(source())
    for number in itertools.count(1):
        shop = new_shop(has_data=replaces)
        shop.fault_at, shop.executes = number, fault != "request lost"
        allowed = {owner: (shop.state_of(owner), part_of(expected, owner)) for owner in OBJECTS}

        def check(shop=shop, allowed=allowed, number=number) -> None:
            if shop.requests in (number, number + 1):
                contents = shop.contents()
                assert all(part_of(contents, owner) in allowed[owner] for owner in OBJECTS), number

        shop.before_request = check
        if fault == "killed":
            shop.fault = SystemExit()
        try:
            shop.run(source(), replaces=replaces)
        except SystemExit:
            shop.run(source(), replaces=replaces)
        assert shop.contents() == expected, number
        if shop.requests < number:
            break
    assert number > 25


@pytest.mark.sweep
@pytest.mark.parametrize("owner", OBJECTS[1:3])
def test_write_to_an_object_survives_in_all_its_keys_or_in_none(new_shop, owner) -> None:
    outcomes = set()
    for number in itertools.count(1):
        shop = new_shop()

        def call(shop=shop, number=number) -> None:
            for suffix in ("/orders", "/notes") if shop.requests == number else ():
                shop.write(owner[0], "HSET", owner[1] + suffix, "new", "application")

        shop.before_request = call
        shop.run(source(), replaces=True)
        outcomes.add(str(shop.state_of(owner)).count("application"))
        if shop.requests < number:
            break
    assert outcomes <= {0, 2}
    assert 0 in outcomes


def test_replacing_an_object_deletes_the_keys_that_the_source_lacks(new_shop) -> None:
    shop = new_shop(has_data=True)
    shop.keys_reply = DECLARED
    shop.write(0, "HSET", "object:Shop:newer/notes", "0", "current")
    assert shop.run(source(), replaces=True).tally.surplus == len(OBJECTS)
    assert set(shop.contents()) - set(normalized(source())) == {(0, "object:Shop:newer/notes")}


def test_keys_that_are_only_named_like_an_object_are_not_deleted(new_shop) -> None:
    shop = new_shop(has_data=True)
    shop.keys_reply = "NOMETHOD node 0001 has no class Shop: start every node with --objects MODULE"
    shop.run(source(), replaces=True)
    assert (0, "object:Shop:a/notes") in shop.contents()


def test_import_refuses_to_delete_keys_if_it_cannot_ask_for_the_class(new_shop) -> None:
    shop = new_shop(has_data=True)
    shop.keys_reply, before = "NOPERM User ann has no permissions to run the 'ocall_ro' command", shop.contents()
    with pytest.raises(RefusedError, match=r"cannot confirm .* 'ocall_ro'"):
        shop.run(source(), replaces=True)
    assert shop.contents() == before


@pytest.mark.parametrize("name", ["object:Shop:b", "object:Shop:large"])
@pytest.mark.parametrize("is_early", [False, True])
def test_object_with_any_key_in_the_cluster_is_a_conflict(new_shop, name, is_early) -> None:
    shop = new_shop()

    def write() -> None:
        shop.write(0, "HSET", f"{name}/notes", "0", "current")

    if is_early:
        write()
    with pytest.raises(RefusedError, match="--replace overwrites"):
        shop.run(source(), between=write)
    assert [key for key in shop.contents() if key[1].startswith(name)] == [(0, f"{name}/notes")]


def test_object_with_an_unsupported_key_is_left_out_whole(new_shop) -> None:
    shop = new_shop()
    bad = Key(0, "object:Shop:b/notes", None, Value("hash", [("x" * 8_388_609, "v")]))
    assert shop.run([*source(), bad], skips_unsupported=True).tally.unsupported == 1
    assert shop.contents() == normalized(key for key in source() if not key.name.startswith("object:Shop:b"))


def test_only_the_listed_changes_are_written(new_shop) -> None:
    shop, listed = new_shop(), []
    keys = [*source(), *(Key(0, name, None, Value("string", [("v",)])) for name in ("deleted", "changed"))]
    shop.run(keys)
    for command in ("DEL deleted", "SET changed other", "HSET object:Shop:b/notes 0 v", "DEL object:Shop:a/orders"):
        shop.write(0, *command.split())
    before = dict(shop.records)
    connection = target.Target(HostPort(host="node", port=1), Access())
    importer = Importer(connection, replaces=True, skips_unsupported=False, say=print, on_change=listed.append)
    importer.check(keys, lambda: None)
    assert sorted(listed) == [
        'create key "deleted"',
        'delete key "object:Shop:b/notes"',
        'replace key "changed"',
        'replace object "object:Shop:a"',
        'replace object "object:Shop:b"',
    ]
    importer.write(keys, lambda: None)
    assert shop.contents() == normalized(keys)
    assert all(shop.records[name] == before[name] for name in ("k/0.0/plain", "k/0.0/object:Shop:large/orders"))


@pytest.mark.parametrize("pattern", ["object:Shop:b", "*b/orders", "object:Shop:b*"])
def test_pattern_selects_whole_objects(pattern) -> None:
    keys = [(0, name) for name in ("object:Shop:b/notes", "object:Shop:b/orders", "object:Shop:a/orders", "b")]
    selection = Selection(pattern, keys)
    assert [key for key in keys if selection.has(*key)] == keys[:2]


def with_timers() -> list[Key]:
    return [*source(), Key(0, "object:Shop:a/$due", None, Value("zset", [("1", "timer")]))]


@pytest.mark.sweep
def test_timers_are_paused_while_some_objects_are_missing_even_if_the_import_is_killed(new_shop) -> None:
    expected, pauses = normalized(with_timers()), {(db, pause_key("Shop")) for db in (0, 1)}
    for number in itertools.count(1):
        shop = new_shop()
        shop.fault_at, shop.fault = number, SystemExit()
        try:
            shop.run(with_timers())
        except SystemExit:
            contents = shop.contents()
            if 0 < sum(owner in contents for owner in OBJECTS) < len(OBJECTS):
                assert pauses <= contents.keys()
                assert shop.said[-1].startswith("Timers stay paused until")
            shop.run(with_timers())
        assert shop.contents() == expected, number
        if shop.requests < number:
            break


def test_object_that_a_timer_changes_between_the_check_and_the_pause_is_replaced_too(new_shop) -> None:
    (shop := new_shop()).run(with_timers())
    shop.write(0, "DEL", "object:Shop:a/$due")
    shop.run(with_timers(), replaces=True, between=lambda: shop.write(0, "HSET", "object:Shop:b/notes", "0", "called"))
    assert shop.contents() == normalized(with_timers())


@pytest.mark.parametrize("has_timers", [False, True])
def test_import_of_other_objects_does_not_end_the_pause_of_an_unfinished_import(new_shop, has_timers) -> None:
    def interrupt() -> None:
        if OBJECTS[0] in shop.contents():
            raise SystemExit

    (shop := new_shop()).before_request = interrupt
    with pytest.raises(SystemExit):
        shop.run(with_timers())
    shop.before_request = lambda: None
    timer = Key(0, "object:Shop:x/$due", None, Value("zset", [("1", "timer")]))
    shop.run([hash_of(0, "object:Shop:x", 1), hash_of(0, "object:Shop:y", 1), *[timer] * has_timers])
    assert (0, pause_key("Shop")) in shop.contents()
    assert any("another import" in each for each in shop.said)
    shop.run(with_timers())
    assert (0, pause_key("Shop")) not in shop.contents()


def test_pause_in_the_source_is_not_imported(new_shop) -> None:
    (shop := new_shop()).run([Key(0, pause_key("Shop"), None, Value("string", [("import",)]))])
    assert shop.contents() == {}


@pytest.mark.parametrize("has_space", [False, True])
def test_objects_without_timers_are_paused_too_and_by_one_digest_if_memory_is_short(new_shop, has_space) -> None:
    def interrupt() -> None:
        if keys[0][:2] in shop.contents():
            raise SystemExit

    keys = [hash_of(0, f"object:Shop:{number}", 1) for number in range(20)]
    (shop := new_shop()).before_request = interrupt
    size = sum(map(MemoryPlan(target.Target(HostPort(host="node", port=1), Access())).size, keys))
    pause_bytes = 100_000 if has_space else 1000
    shop.memory = f"maxmemory:{size + 20 * len(STAGING_SUFFIX) + pause_bytes}"
    with pytest.raises(SystemExit):
        shop.run(keys)
    assert str(shop.contents()[0, pause_key("Shop")].value).count("object:Shop:") == 20 * has_space
    shop.before_request = lambda: None
    shop.run(keys)
    assert shop.contents() == normalized(keys)
