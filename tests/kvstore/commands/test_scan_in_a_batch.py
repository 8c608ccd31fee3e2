"""SCAN sees the uncommitted writes of its batch, without visiting all of them at each step."""

from hypothesis import given
from hypothesis import strategies as st

from kvstore.keyspace.written_names import WrittenNames
from tests.kvstore.commands.batches import Store

SCAN = """
local cursor, found = '0', {}
repeat
  local page = redis.call('SCAN', cursor, 'COUNT', 2)
  for _, name in ipairs(page[2]) do found[#found + 1] = name end
  cursor = page[1]
until cursor == '0'
table.sort(found)
return {ok = table.concat(found, ' ')}
"""
ABORTED = "redis.call(unpack(ARGV)) redis.call('scan', 0) redis.call('setrange', 'huge', 1e9, 'x')"

keys = st.sampled_from("abcdefghijkl")
writes = st.one_of(
    st.lists(keys, min_size=1, unique=True).map(lambda names: ("MSET", *(word for n in names for word in (n, "1")))),
    st.tuples(st.just("DEL"), keys, keys),
    st.just(("FLUSHDB",)),
)


@given(st.sets(keys), st.lists(st.tuples(writes, st.booleans())))
def test_scan_returns_each_key_once_after_writes_and_rollbacks_in_its_batch(existing, steps):
    store, calls, expected = Store(), [], []
    store(*(("SET", name, "1") for name in existing))
    for (verb, *words), is_undone in steps:
        calls += [("EVAL", ABORTED, "0", verb, *words) if is_undone else (verb, *words), ("EVAL", SCAN, "0")]
        if not is_undone:
            existing = {"MSET": existing | set(words[::2]), "DEL": existing - set(words), "FLUSHDB": set()}[verb]
        expected.append(f"+{' '.join(sorted(existing))}\r\n")
    assert store(*calls)[1::2] == expected


def test_script_that_scans_and_writes_indexes_each_key_once(monkeypatch):
    store, added, add = Store(), [], WrittenNames.add
    store(*(("SET", str(number), "1") for number in range(300)))
    monkeypatch.setattr(WrittenNames, "add", lambda index, name: added.append(name) or add(index, name))
    store.ask("EVAL", SCAN.replace("found[#found + 1] = name", "redis.call('incr', name)"), "0")
    assert len(added) == len(set(added)) == 300


def test_scan_lists_the_new_keys_of_its_batch_in_the_order_of_their_creation():
    """Earlier releases do so, and a replay of their trails must compute the same replies."""
    names = "abcdefghi"
    writes = [("SET", name, "1") for name in names + names[::-1]]
    reply = Store()(*writes[:4], ("SCAN", "0"), *writes[4:], ("SCAN", "0"))[-1]
    assert reply.split()[5::2] == list(names)
