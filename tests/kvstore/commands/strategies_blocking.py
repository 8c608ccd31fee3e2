"""Hypothesis strategies for blocking commands."""

from hypothesis import strategies as st

from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies_lists import SIDES

KEYS = st.sampled_from(["a", "b", "c"])
WORDS = st.sampled_from(["1", "2", "3"])
TIMEOUTS = st.sampled_from(["0", "0", "0", "0.0", "100", "-1", "x"])
FEW = st.lists(KEYS, min_size=1, max_size=2 if VERSION >= (7, 2) else 1)
"""Redis 7.0 serves a blocked command from the key that woke it, without looking at its other keys again."""


def on(name: str, *parts: st.SearchStrategy[object]) -> st.SearchStrategy[tuple[str, ...]]:
    def words(found: tuple[str | list[str], ...]) -> tuple[str, ...]:
        return name, *(word for part in found for word in ([part] if isinstance(part, str) else part))

    return st.tuples(*parts).map(words)


WAITING = st.one_of(
    on("BLPOP", FEW, TIMEOUTS),
    on("BRPOP", FEW, TIMEOUTS),
    on("BLMOVE", KEYS, KEYS, SIDES, SIDES, TIMEOUTS),
    on("BRPOPLPUSH", KEYS, KEYS, TIMEOUTS),
    on("BLMPOP", TIMEOUTS, FEW.map(lambda keys: [str(len(keys)), *keys]), SIDES),
    on("BLMPOP", TIMEOUTS, KEYS.map(lambda key: ["1", key]), SIDES, st.just("COUNT"), WORDS),
    on("BZPOPMIN", FEW, TIMEOUTS),
    on("BZPOPMAX", FEW, TIMEOUTS),
    on("BZMPOP", TIMEOUTS, KEYS.map(lambda key: ["1", key]), st.sampled_from(["MIN", "max"]), st.just("COUNT"), WORDS),
)
