"""The script cache evicts the least recently used script, and never refuses one."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvstore.commands.scripting import script_cache
from kvstore.keyspace.records import SCRIPT
from kvstore.keyspace.script_table import ScriptTable
from kvstore.lua.engine import sha1hex
from tests.kvstore.commands.batches import Store

TEXTS = [f"return {number}" for number in range(8)]


def request(verb, text):
    return {
        "load": ("SCRIPT", "LOAD", text),
        "exists": ("SCRIPT", "EXISTS", sha1hex(text)),
        "eval": ("EVAL", text, "0"),
        "evalsha": ("EVALSHA", sha1hex(text), "0"),
        "flush": ("SCRIPT", "FLUSH"),
    }[verb]


def cached(store):
    return {name.removeprefix(SCRIPT) for name in store.keyspace.scripts.records}


@given(
    st.lists(
        st.tuples(st.sampled_from(["load", "exists", "eval", "evalsha"] * 4 + ["flush"]), st.sampled_from(TEXTS)),
        min_size=10,
    )
)
def test_cache_holds_the_same_scripts_as_an_lru_list(steps):
    store, model = Store(), []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(script_cache, "SCRIPTS_MAX", 3)
        for verb, text in steps:
            reply = store.ask(*request(verb, text))
            assert reply.startswith("-") == (verb == "evalsha" and text not in model)
            if verb == "flush":
                model = []
            elif text in model or verb in {"load", "eval"}:
                model = [*(each for each in model if each != text), text][-3:]
            assert cached(store) == set(map(sha1hex, model))
            assert store.keyspace.scripts.bytes == sum(map(len, store.keyspace.scripts.records.values()))


def test_large_script_evicts_as_many_as_its_size_needs(monkeypatch):
    store, large = Store(), "return 0" + " " * 60
    monkeypatch.setattr(script_cache, "SCRIPTS_BYTES_MAX", 100)
    for text in (*TEXTS, large):
        store.ask(*request("load", text))
    assert cached(store) == set(map(sha1hex, [*TEXTS[-2:], large]))


def test_one_batch_can_call_every_script_that_it_has_loaded(monkeypatch):
    store = Store()
    monkeypatch.setattr(script_cache, "SCRIPTS_MAX", 3)
    store(*(request("load", f"return -{number}") for number in range(3)))
    replies = store(*(request(verb, text) for verb in ("load", "evalsha") for text in TEXTS))
    assert list(replies[len(TEXTS) :]) == [f":{number}\r\n" for number in range(len(TEXTS))]
    store.ask(*request("load", "return -1"))
    assert len(cached(store)) == 3


def test_adding_to_a_full_cache_visits_only_the_evicted_script(monkeypatch):
    store, visits, original = Store(), [], ScriptTable.least_recently_used
    monkeypatch.setattr(script_cache, "SCRIPTS_MAX", 200)
    store(*(request("load", f"return -{number}") for number in range(200)))
    monkeypatch.setattr(ScriptTable, "least_recently_used", lambda table: visits.append(1) or original(table))
    store(*(request("load", text) for text in TEXTS))
    assert (len(visits), len(cached(store))) == (len(TEXTS), 200)
