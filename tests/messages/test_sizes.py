"""The size of many changes, computed at once, is the sum of their sizes."""

from hypothesis import given
from hypothesis import strategies as st

from messages.attachments import LONG
from messages.kvstore.sizes import change_bytes, changes_bytes

TEXTS = st.text('a"\\\x01\xff', max_size=4)
CONTENTS = st.none() | TEXTS | st.sampled_from(["\x01" * (LONG - 1), "\x01" * LONG])


@given(st.lists(st.tuples(TEXTS, CONTENTS), max_size=12), st.integers(1, 50))
def test_size_of_many_changes_is_the_sum_of_their_sizes(changes, times):
    assert changes_bytes(changes * times) == times * sum(map(change_bytes, changes))
