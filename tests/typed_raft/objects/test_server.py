"""Objects on a real node: their hashes, `OCALL`, ACL rules, the memory limit, and fields of newer code."""

import asyncio
import json

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from tests.typed_raft.objects.classes import Bank, Lab, OverdrawnError, Row
from typed_raft import ObjectError, Replicated, command

pytestmark = pytest.mark.processes


def test_replicated_object_state_is_stored_in_ordinary_hashes_of_json(store):
    bank = Bank.open(store, "a:b")
    bank.deposit("änn", 5)
    bank.transfer("änn", "bob", 2)
    assert json.loads(store.hget("object:Bank:a:b", "$schema"))["fields"].keys() == {"balances", "transfers"}
    store.hdel("object:Bank:a:b", "$schema")
    assert {key: store.hgetall(key) for key in store.keys()} == {  # noqa: SIM118  # the command KEYS
        "object:Bank:a:b": {"transfers": "1"},
        "object:Bank:a:b/balances": {"änn": "3", "bob": "2"},
    }
    assert Bank.open(store, "a").balances == {}


def test_plain_redis_client_can_call_replicated_object_methods_with_json(store):
    assert store.execute_command("OCALL", "object:Bank:main", "deposit", '["ann", 5]') == "null"
    assert store.execute_command("ocall_ro", "object:Bank:main", "balance", '{"account": "ann"}') == "5"
    assert store.execute_command("OCALL_RO", "object:Bank:main", "transfers") == "0"
    with pytest.raises(redis.ResponseError) as raised:
        store.execute_command("OCALL", "object:Bank:main", "transfer", '["ann", "bob", 6]')
    assert json.loads(str(raised.value).removeprefix("RAISED "))["type"] == "OverdrawnError"


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (("OCALL", "Bank:main", "deposit"), "the key of an object is"),
        (("OCALL", "object:Bank:main/balances", "deposit"), "the key of an object is"),
        (("OCALL", "object:Bank:main", "deposit", "ann", "5"), "wrong number of arguments"),
        (("OCALL", "object:Bank:main", "deposit", "ann"), "must be a JSON array or object"),
        (("OCALL", "object:Bank:main", "deposit", b'["\xff"]'), "RAISED.*TypeError"),
        (("OCALL", "object:Bank:main", "deposit", '["ann", "5"]'), "Expected `int`, got `str`"),
        (("OCALL", "object:Lab:main", "put", '[1, {"width": 2}]'), "code lacks: Row.width"),
        (("OCALL", "object:Lab:main", "_run", '["1"]'), "NOMETHOD the class Lab of node 0001 has no .* '_run'"),
        (("OCALL", b"object:\xff:main", b"\xff"), "NOMETHOD node 0001 has no class"),
        (("OCALL_RO", "object:Bank:main", "deposit", '["ann", 5]'), "is a command"),
        (("EVAL", "return redis.call('OCALL', 'object:Bank:main', 'draw')", 0), "not allowed from script"),
    ],
)
def test_bad_replicated_object_call_is_refused_and_changes_nothing(store, words, text):
    with pytest.raises(redis.ResponseError, match=text):
        store.execute_command(*words)
    assert store.dbsize() == 0


def test_error_for_an_unknown_replicated_class_names_the_node_and_the_remedy(store):
    class Other(Replicated):
        @command
        def nothing(self) -> None: ...

    with pytest.raises(ObjectError, match="node 0001 has no class Other, only Bank, Lab, Shop: add it to --objects"):
        Other.open(store, "main").nothing()


def test_replicated_object_call_fails_without_changing_a_key_of_another_type(store):
    store.set("object:Bank:main/balances", "text")
    with pytest.raises(ObjectError, match="holds no hash"):
        Bank.open(store, "main").deposit("ann")
    assert store.get("object:Bank:main/balances") == "text"


def test_asyncio_client_awaits_replicated_object_calls_and_refuses_blocking_ones(cluster, store):
    async def run():
        async with typed_raft.asyncio.connect(cluster.addresses) as client:
            bank = Bank.open(client, "main")
            await bank.deposit.aio("ann", 2)
            with pytest.raises(OverdrawnError):
                await bank.transfer.aio("ann", "bob", 3)
            with pytest.raises(TypeError, match="would block"):
                bank.deposit("ann", 2)
            return await bank.balance.aio("ann")

    assert asyncio.run(run()) == 2


def test_acl_rules_for_the_key_of_a_replicated_object_cover_all_its_fields(cluster, store):
    store.execute_command("ACL SETUSER teller on >secret +ocall +ocall_ro ~object:Bank:main %R~object:Bank:audit")
    with typed_raft.connect(cluster.addresses, username="teller", password="secret") as teller:
        Bank.open(teller, "main").deposit("ann", 5)
        assert Bank.open(teller, "audit").balance("ann") == 0
        for refused in (
            lambda: Bank.open(teller, "audit").deposit("ann"),
            lambda: Bank.open(teller, "other").balance("ann"),
            Bank.open(teller, "main").delete_object,
            lambda: teller.hset("object:Bank:main", "transfers", 9),
        ):
            with pytest.raises(redis.exceptions.NoPermissionError):
                refused()
    assert Bank.open(store, "main").balances == {"ann": 5}


def test_replicated_object_changes_abort_watching_transactions_and_send_keyspace_notifications(cluster, store):
    store.config_set("notify-keyspace-events", "Kgh")
    with redis.Redis(port=cluster.nodes[0].port) as plain, plain.pubsub() as events, plain.pipeline() as pipeline:
        events.subscribe("__keyspace@0__:object:Bank:main/balances")
        assert events.get_message(timeout=30)["type"] == "subscribe"
        pipeline.watch("object:Bank:main/balances")
        Bank.open(store, "main").deposit("ann")
        assert events.get_message(timeout=30)["data"] == b"hset"
        Bank.open(store, "main").close("ann")
        assert [events.get_message(timeout=30)["data"] for _ in range(2)] == [b"hdel", b"del"]
        Bank.open(store, "main").deposit("ann")
        pipeline.multi()
        with pytest.raises(redis.WatchError):
            pipeline.execute_command("OCALL", "object:Bank:main", "close", '["ann"]').execute()
    store.config_set("notify-keyspace-events", "")


def test_at_the_memory_limit_only_replicated_object_calls_that_add_data_are_refused(store):
    bank, before = Bank.open(store, "main"), store.config_get("maxmemory")["maxmemory"]
    bank.deposit("ann", 5)
    bank.deposit("bob", 5)
    store.set("filler", "x" * 2_000_000)
    store.config_set("maxmemory", 1_000_000)
    try:
        with pytest.raises(redis.exceptions.OutOfMemoryError):
            bank.deposit("eve", 1)
        assert bank.close("bob") == 5
        assert bank.balances == {"ann": 5}
    finally:
        store.config_set("maxmemory", before)


def test_replicated_object_stores_a_large_value_and_an_oversized_one_changes_nothing(store):
    lab = Lab.open(store, "main")
    lab.do("self.texts['a'] = 'é' * 3_000_000")
    with pytest.raises(redis.ResponseError, match="exceeds maximum"):
        lab.do("self.count = 1; self.texts['b'] = 'x' * 9_000_000")
    with pytest.raises(ObjectError, match="exceed 48000000 bytes"):
        lab.do("self.count = 1; result = 'x' * 50_000_000")
    assert (lab.texts, lab.count) == ({"a": "é" * 3_000_000}, 0)


NEWER = {"taken": ["ann"], "price": None, "view": {"sea": True}}


@pytest.fixture
def newer(store):
    store.hset("object:Lab:main/rows", "1", json.dumps(NEWER))
    store.hset("object:Lab:main", mapping={"queue": json.dumps([{}, NEWER]), "added": "7"})
    return Lab.open(store, "main")


def test_replicated_object_keeps_fields_written_by_newer_code_when_their_value_moves(store, newer):
    newer.do("self.rows[1].price = 2.5; self.rows[2] = self.rows.pop(1); self.queue.pop(0); self.queue.append(Row())")
    assert json.loads(store.hget("object:Lab:main/rows", "2")) == {**NEWER, "price": 2.5}
    assert json.loads(store.hget("object:Lab:main", "queue")) == [NEWER, {"taken": [], "price": None}]
    assert store.hget("object:Lab:main", "added") == "7"
    newer.do("del self.rows[2]; self.queue.pop(0)")
    assert (newer.rows, newer.queue) == ({}, [Row()])


def test_fields_of_newer_code_move_onto_a_value_that_looks_the_same(store, newer):
    newer.put(2, Row(["ann"]))
    newer.do("self.rows[2] = self.rows.pop(1)")
    assert json.loads(store.hget("object:Lab:main/rows", "2")) == NEWER


@pytest.mark.parametrize(
    "code",
    [
        "self.rows[1] = Row()",
        "self.rows[2] = Row(self.rows.pop(1).taken)",
        "self.queue = [Row(each.taken) for each in self.queue]",
    ],
)
def test_replicated_object_refuses_a_call_that_would_lose_a_field_written_by_newer_code(store, newer, code):
    with pytest.raises(ObjectError, match=r"could lose Row\.view"):
        newer.do(code)
    assert json.loads(store.hget("object:Lab:main/rows", "1")) == NEWER


def test_objects_are_listed_and_deleted_and_know_their_names(store):
    for name in "b", "a*ä", "a:1":
        Bank.open(store, name).deposit("ann")
    store.hset("object:Bank:of 0.3.0/balances", "ann", 1)
    assert Lab.open(store, "ä:b").look("result = self.object_name") == Lab.open(store, "ä:b").object_name == "ä:b"
    assert Bank.list_objects(store) == ["a*ä", "a:1", "b", "of 0.3.0"]
    assert (Bank.list_objects(store, "a*"), Lab.list_objects(store)) == (["a*ä"], [])
    for name in Bank.list_objects(store):
        Bank.open(store, name).delete_object()
    assert store.dbsize() == 0


def test_command_can_delete_its_object_as_its_last_step(store):
    lab = Lab.open(store, "main")
    lab.do("self.count = 1; self.texts['a'] = 'b'")
    with pytest.raises(ObjectError, match=r"after delete_object\(\)"):
        lab.do("self.delete_object(); self.count = 2")
    assert lab.count == 1
    lab.do("self.rows[1] = Row(); self.delete_object()")
    assert store.dbsize() == 0


def test_asyncio_client_lists_migrates_and_deletes_objects(cluster, store):
    async def run():
        async with typed_raft.asyncio.connect(cluster.addresses) as client:
            lab = Lab.open(client, "main")
            found = await Lab.list_objects.aio(client), await lab.migrate_object.aio()
            await lab.delete_object.aio()
            return found

    store.hset("object:Lab:main/rows", mapping=dict.fromkeys(range(450), "{}"))
    assert (asyncio.run(run()), store.dbsize()) == ((["main"], 450), 0)


def test_object_names_its_keys_even_if_its_record_is_damaged(store):
    store.hset("object:Bank:main", "$schema", "damaged")
    assert store.execute_command("OCALL_RO", "object:Bank:main", "__keys__") == '["","/$due","/$timers","/balances"]'
    Bank.open(store, "main").delete_object()
    assert store.dbsize() == 0


def test_renamed_class_keeps_its_objects(store):
    class Credit(Bank, stored_as="Bank"):
        pass

    Bank.open(store, "main").deposit("ann", 5)
    assert (Credit.list_objects(store), Credit.open(store, "main").balance("ann")) == (["main"], 5)
