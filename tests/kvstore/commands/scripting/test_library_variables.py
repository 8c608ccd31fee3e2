"""A leader keeps the variables of a library, and discards them when they may disagree with the keys."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from kvstore.lua import instances
from kvstore.lua.instances import LibraryInstances
from kvstore.lua.node_supervisor import NodeSupervisor
from kvstore.lua.runner import RequestScripts, ScriptRunner
from kvstore.lua.supervisor import ReplayedSupervisor, ScriptTimed, Supervisor
from messages.entry import Entry
from messages.kvstore.call import Transaction
from tests.kvstore.commands.scripting.function_store import Store, library
from tests.kvstore.single_leader import Leader, call

COUNT = "n = n + 1 if args[1] then loadstring(args[1])() end return n"
"""A function that counts its calls, and runs the code in its argument."""


def counter(runner: ScriptRunner | None = None) -> Store:
    store = Store(runner)
    store.load(COUNT, "local n = 0")
    assert count(store) == 1
    return store


def count(store: Store, *code: str, **fields) -> int:
    return int(store("FCALL", "f", "0", *code, **fields)[1:])


def test_each_store_has_one_instance_whichever_thread_calls_it() -> None:
    store, other = counter(), counter()
    with ThreadPoolExecutor(1) as thread:
        assert thread.submit(count, store).result() == 2
    assert (count(store), count(other)) == (3, 2)


def test_function_that_needs_much_memory_runs_once() -> None:
    store = counter()
    assert count(store, "redis.call('incr', 'runs') local _ = ('x'):rep(2e7)") == 2
    assert store("GET", "runs") == "$1\r\n1\r\n"


@pytest.mark.parametrize(
    ("code", "following"),
    [
        ("while true do end", 1),
        ("local _ = ('x'):rep(1e9)", 1),
        ("redis.call('set', 'a', 1) redis.call('setrange', 'a', 1e9, 'x')", 1),
        ("for i = 1, 7 do redis.call('setrange', i, 8e6, 'x') end", 1),
        ("redis.call('setrange', 'a', 1e9, 'x')", 3),
        ("redis.call('set', 'a', 1) error('x')", 3),
    ],
)
def test_failed_call_resets_only_its_own_library_and_only_if_it_is_undone(code: str, following: int) -> None:
    store = counter()
    store.load(COUNT, "local n = 0", name="other", function="g")
    store("FCALL", "g", "0")
    assert store("FCALL", "f", "0", code).startswith("-")
    assert (count(store), store("FCALL", "g", "0")) == (following, ":2\r\n")


def test_transaction_that_is_rolled_back_resets_the_libraries_that_it_has_called() -> None:
    store = counter()
    calls = (call("FCALL", "f", "0"), *(call("SETRANGE", key, "8000000", "x") for key in "abcdefg"))
    assert store("EXEC", transaction=Transaction(calls=calls, watched=())).startswith("-ERR")
    assert count(store) == 1


def test_batch_that_a_membership_change_overtakes_runs_again_with_new_variables() -> None:
    leader = Leader(scripts=ScriptRunner())
    writes = call("FCALL", "f", "0", "redis.call('incr', 'a')")
    assert leader.ask(call("FUNCTION", "LOAD", library(COUNT, "local n = 0")), writes)[1] == ":1\r\n"
    leader.take(writes)
    leader.consensus.take()
    leader.records.apply(Entry(term=1))
    leader.led.overtaken(leader.records.last_applied)
    leader.led.applied(leader.records.last_applied)
    assert leader.ask(writes) == [":2\r\n"]


def test_retry_has_variables_of_its_own_and_resets_those_that_missed_it() -> None:
    store = counter()
    assert [count(store), count(store, is_retry=True), count(store), count(store)] == [2, 1, 1, 2]


@pytest.mark.parametrize(("is_untried", "following"), [(True, 2), (False, 1)])
def test_replay_of_a_postponed_call_resets_the_variables_only_if_it_had_begun(is_untried: bool, following: int) -> None:
    timed = ScriptTimed(number=3, commands=0, error="ERR late", is_postponed=True, is_untried=is_untried)
    store = counter(ScriptRunner(None, ReplayedSupervisor([timed], lambda *_: None)))
    assert store("FCALL", "f", "0") == ""
    assert count(store) == following


def test_largest_library_is_evicted_at_the_memory_bound(monkeypatch) -> None:
    monkeypatch.setattr(instances, "INSTANCES_BYTES_MAX", 5_000_000)
    evicted = []
    libraries = LibraryInstances(lambda _, size: evicted.append(size))
    store, sizes = counter(ScriptRunner(libraries=libraries)), []
    store.load(
        "cache[#cache + 1] = ('x'):rep(1e5) .. #cache return #cache", "local cache = {}", name="big", function="g"
    )
    for number in range(2, 100):
        sizes.append(int(store("FCALL", "g", "0")[1:]))
        assert count(store) == number
        assert libraries.bytes <= 6_250_000
    assert 55 < max(sizes) < 70
    assert sizes[1:].count(1) == len(evicted) > 0
    store("FUNCTION", "FLUSH")
    assert libraries.bytes == 0


@pytest.mark.parametrize("kept", [0, 16_000_000])
def test_large_arguments_cause_no_eviction(kept: int) -> None:
    store = Store()
    store.load("n = n + 1 return args[1] or text and n", f"local n, text = 0, ('x'):rep({kept})")
    assert count(store) == 1
    assert store("FCALL", "f", "0", *(each * 7_000_000 for each in "a\0\xff")).startswith("$7000000")
    assert count(store) == 3


def test_garbage_of_other_libraries_causes_no_eviction() -> None:
    store = Store()
    store.load("n = n + 1 return text and n", "local n, text = 0, ('x'):rep(2.5e6)")
    assert count(store) == 1
    for number in range(25):
        store.load("return 0", name=f"other{number}", function=f"g{number}")
        assert store("FCALL", f"g{number}", "0", "x" * 1_800_000) == ":0\r\n"
    assert count(store) == 2


def test_small_libraries_are_never_evicted(monkeypatch) -> None:
    monkeypatch.setattr(instances, "INSTANCES_BYTES_MAX", 100_000)
    store = counter()
    for name in "abcde":
        store.load(COUNT, "local n = 0", name=name, function=f"{name}_")
    for number in (1, 2):
        assert {store("FCALL", f"{name}_", "0") for name in "abcde"} == {f":{number}\r\n"}


def test_libraries_that_share_an_interpreter_keep_their_own_variables(monkeypatch) -> None:
    monkeypatch.setattr(instances, "INTERPRETERS_MAX", 1)
    monkeypatch.setattr(instances, "INSTANCES_BYTES_MAX", 5_000_000)
    evicted = []
    libraries = LibraryInstances(lambda digest, _: evicted.append(digest))
    store = counter(ScriptRunner(libraries=libraries))
    store.load("n = n + 1 text = ('x'):rep(args[1]) return n", "local n, text = 0", name="other", function="g")
    assert [store("FCALL", "g", "0", "3000000") for _ in range(2)] == [":1\r\n", ":2\r\n"]
    assert store("FCALL", "g", "0", "1000000000").startswith("-")
    assert (count(store), store("FCALL", "g", "0", "1"), libraries.bytes, evicted) == (2, ":1\r\n", 0, [])
    store("FCALL", "g", "0", "9000000")
    assert (count(store), len(set(evicted)), libraries.bytes) == (1, 2, 0)


def test_neither_many_libraries_nor_reloading_starts_more_interpreters() -> None:
    libraries = LibraryInstances()
    first = libraries.engine("a", "7")
    libraries.discard(["a"])
    assert libraries.engine("b", "7") is first
    assert len({libraries.engine(str(number), "7") for number in range(100)}) == instances.INTERPRETERS_MAX


def test_settings_of_cjson_last_as_long_as_the_variables_and_stay_in_their_library(monkeypatch) -> None:
    monkeypatch.setattr(instances, "INTERPRETERS_MAX", 1)
    store, precision = counter(), "return cjson.encode_number_precision()"
    set_up = "if not ready then ready = cjson.encode_number_precision(args[1]) end"
    store.load(f"if args[1] then {set_up} end {precision}", "local ready", name="other", function="g")
    assert [store("FCALL", "g", "0", "3") for _ in range(3)] == [":3\r\n"] * 3
    assert count(store, "assert(cjson.encode_number_precision() == 14)") == 2
    assert store("EVAL", precision, "0") == store("FCALL", "g", "0", is_retry=True) == ":14\r\n"
    assert store("FCALL", "g", "0") == ":14\r\n"


@pytest.mark.parametrize("replayed_max", [0, 10**9])
def test_replay_evicts_where_the_trail_says_whatever_it_measures(monkeypatch, replayed_max: int) -> None:
    def sizes(supervisor: Supervisor, bytes_max: int) -> list[int]:
        monkeypatch.setattr(instances, "INSTANCES_BYTES_MAX", bytes_max)
        store = Store(ScriptRunner(None, supervisor, LibraryInstances(supervisor.note_eviction)))
        store.load("cache[#cache + 1] = ('x'):rep(3e5) .. #cache return #cache", "local cache = {}")
        return [count(store) for _ in range(20)]

    recorded, replayed = [], []
    ports = {"clock": float, "report": lambda _: None, "address_of": lambda *_: None}
    real = sizes(NodeSupervisor(5000, extends=False, record=lambda *call: recorded.append(call), **ports), 1_000_000)
    assert 1 < real.count(1) < 10
    replay = ReplayedSupervisor([timed for *_, timed in recorded], lambda *call: replayed.append(call))
    assert (sizes(replay, replayed_max), replayed) == (real, recorded)


@pytest.mark.parametrize("supervisor", [Supervisor(), ReplayedSupervisor([], lambda *_: None)])
def test_replay_has_no_more_memory_than_the_leader_after_large_arguments(supervisor: Supervisor) -> None:
    store = counter(ScriptRunner(None, supervisor))
    assert count(store, "", *(each * 8_000_000 for each in "abc")) == 2
    reply = store("FCALL", "f", "0", "local x, t = ('x'):rep(1e6), {} for i = 1, 72 do t[i] = x .. i end")
    assert "exceeded its memory limit" in reply


@pytest.mark.parametrize(
    "code",
    [
        "for i = 1, 1e5 do end",
        "for i = 1, 300 do cjson.encode({i}) cmsgpack.pack({i}) end",
        "local t = {} for i = 1, 300 do t[i] = i end for i = 1, 9 do cjson.encode(t) for j = 1, 777 do end end",
        "local f = coroutine.wrap(function() while 1 do coroutine.yield() end end) for i = 1, 3000 do f() end",
    ],
)
def test_work_of_a_call_does_not_depend_on_its_librarys_memory(monkeypatch, code: str) -> None:
    monkeypatch.setattr(instances, "INSTANCES_BYTES_MAX", 10**8)

    def work(size: str) -> int:
        store = Store()
        store.load(f"if args[1] then text = ('x'):rep(args[1]) else {code} end return 0", "local text")
        count(store, size)
        count(store)
        return store.batch.work

    assert len({work(size) for size in ("1", "5000000", "13000000")}) == 1


def test_time_is_checked_more_often_while_a_library_holds_much_memory(monkeypatch) -> None:
    monkeypatch.setattr(instances, "INSTANCES_BYTES_MAX", 10**8)
    store = Store(ScriptRunner(5000))
    store.load("for i = 1, 400 do end return #text", "local text = ('x'):rep(2e7)")
    store.load("for i = 1, 400 do end return 0", name="small", function="g")
    assert count(store) == 20_000_000
    assert store("FCALL", "g", "0") == ":0\r\n"
    monkeypatch.setattr(RequestScripts, "_time_left", lambda _: 1e-9)
    assert store("FCALL", "g", "0") == ":0\r\n"
    assert "exceeded" in store("FCALL", "f", "0")
