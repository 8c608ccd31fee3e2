"""There is always a place between two elements of a list, wherever others were put before."""

from hypothesis import given
from hypothesis import strategies as st

from kvstore.commands import lists


@given(choices=st.lists(st.tuples(st.integers(0, 40), st.booleans()), max_size=150))
def test_there_is_room_between_any_two_names(choices: list[tuple[int, bool]]) -> None:
    names = [lists.FIRST_POSITION, lists.step_position(lists.FIRST_POSITION, 1)]
    for number, leaves_room_above in choices:
        at = number % (len(names) - 1)
        new = lists.position_between(names[at], names[at + 1], leaves_room_above=leaves_room_above)
        assert names[at] < new < names[at + 1]
        assert lists.step_position(names[0], -1) < names[0]
        assert lists.step_position(names[-1], 1) > names[-1]
        names.insert(at + 1, new)


def test_names_stay_short_where_one_after_the_other_is_put_beside_the_same_element() -> None:
    low, high = lists.FIRST_POSITION, lists.step_position(lists.FIRST_POSITION, 1)
    above, below = low, high
    for _ in range(100_000):
        above = lists.position_between(above, high, leaves_room_above=True)
        below = lists.position_between(low, below, leaves_room_above=False)
    assert len(above) <= 24
    assert len(below) <= 24
