"""A Hypothesis strategy for all commands together."""

from hypothesis import strategies as st

from tests.kvstore.commands.strategies import ANYHOW, DATA, ENDS, KEYS, LOOKS, TOGETHER, call, several
from tests.kvstore.commands.strategies_collections import COLLECTIONS as MEMBERS
from tests.kvstore.commands.strategies_collections import ONE_TAKEN
from tests.kvstore.commands.strategies_derived import DERIVED
from tests.kvstore.commands.strategies_lists import LISTS
from tests.kvstore.commands.strategies_sorted_sets import ALL_OF_ONE_SCORE, SORTED_SETS

COLLECTIONS = st.one_of(MEMBERS, SORTED_SETS, LISTS)

BLOCKS = st.tuples(
    st.lists(several("WATCH", KEYS), max_size=1),
    st.lists(st.one_of(DATA, ENDS, LOOKS, COLLECTIONS), max_size=2),
    st.lists(st.one_of(DATA, ENDS, LOOKS, COLLECTIONS, call("WATCH", KEYS)), max_size=8),
    st.sampled_from(["EXEC", "exec", "EXEC", "DISCARD"]),
).map(lambda parts: [*parts[0], *parts[1], ("MULTI",), *parts[2], (parts[3],)])
"""Whole transactions."""

SINGLE = st.one_of(DATA, ENDS, COLLECTIONS, TOGETHER, ANYHOW, LOOKS).map(lambda words: [words])
ALL = SINGLE | ONE_TAKEN | ALL_OF_ONE_SCORE | BLOCKS | DERIVED
"""One command, or a few that belong together."""
