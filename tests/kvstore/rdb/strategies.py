"""Generated values of every type."""

from hypothesis import strategies as st

from kvstore.rdb.model import Consumer, Group, Key, Pending, StreamState, Value

TEXTS = st.one_of(
    st.binary(max_size=6).map(lambda data: data.decode("latin-1")),
    st.sampled_from(["", "0", "-1", "4096", "01", "9223372036854775807", "\xc3\xa9", "a\r\n"]),
    st.sampled_from([63, 64, 123, 16378]).map("x".__mul__),
)
SCORES = st.floats(allow_nan=False).map(lambda score: repr(score + 0.0))
TIMES = st.integers(4_000_000_000_000, 5_000_000_000_000)
_PARTS = st.sampled_from([0, 1, 200, 2**63, 2**64 - 1])


@st.composite
def _streams(draw) -> Value:
    ids = [f"{ms}-{n}" for ms, n in sorted(draw(st.sets(st.tuples(_PARTS, _PARTS), max_size=5)) - {(0, 0)})]
    fields = st.lists(st.tuples(st.sampled_from(["a", "7"]), TEXTS), min_size=1, max_size=2)
    entries = [(id_, *(word for pair in draw(fields) for word in pair)) for id_ in ids]
    state = StreamState(ids[-1] if ids else "5-5", entries_added=len(ids) + draw(st.integers(0, 2)))
    for name in sorted(draw(st.sets(TEXTS, max_size=2))):
        at_ms = draw(TIMES)
        consumers = [Consumer(each, at_ms, at_ms, []) for each in sorted(draw(st.sets(TEXTS, max_size=2)))]
        for id_ in ids if consumers else ():
            draw(st.sampled_from(consumers)).pending.append(Pending(id_, at_ms, draw(st.integers(0, 99))))
        state.groups.append(Group(name, state.last_id, draw(st.sampled_from([None, 0])), consumers))
    return Value("stream", entries, state)


def _collections(type_: str, items: st.SearchStrategy, unique_at: int | None) -> st.SearchStrategy[Value]:
    unique_by = None if unique_at is None else (lambda item: item[unique_at])
    return st.lists(items, min_size=1, max_size=5, unique_by=unique_by).map(lambda found: Value(type_, found))


REDIS_7_VALUES = st.one_of(
    TEXTS.map(lambda text: Value("string", [(text,)])),
    _collections("list", st.tuples(TEXTS), None),
    _collections("set", st.tuples(TEXTS), 0),
    _collections("zset", st.tuples(SCORES, TEXTS), 1),
    _collections("hash", st.tuples(TEXTS, TEXTS), 0),
    _streams(),
)
VALUES = REDIS_7_VALUES | _collections("hash", st.tuples(TEXTS, TEXTS) | st.tuples(TEXTS, TEXTS, TIMES.map(str)), 0)
KEYS = st.lists(
    st.builds(Key, st.integers(0, 2), TEXTS, st.none() | TIMES, VALUES), max_size=4, unique_by=lambda key: key[:2]
)
