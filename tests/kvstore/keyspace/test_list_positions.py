"""Insertions keep a list's order, and its positions short, wherever they are made."""

from collections.abc import Callable
from random import Random

import pytest

from kvstore.keyspace import list_positions
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.list_positions import FIRST_POSITION, insertion, step_position
from kvstore.keyspace.records import LIST
from kvstore.keyspace.sorted_index import sort_key_of

INSERTIONS = 2000
PLACES: dict[str, Callable[[int], int]] = {
    "in the middle": lambda count: count // 2,
    "after the first": lambda _: 1,
    "before the last": lambda count: count - 1,
    "near the middle": lambda count: max(0, count // 2 + Random(count).randint(-1, 1)),
    "anywhere": lambda count: Random(count).randint(0, count),
}


def inserted(place: Callable[[int], int], times: int, *names: str) -> tuple[list[str], int]:
    """Insert into a list with these positions and check its order; return the positions and the number of changes."""
    members, expected, changed = CollectionView(sort_key=sort_key_of(LIST)), [], 0
    for name in names or (FIRST_POSITION, step_position(FIRST_POSITION, 1)):
        members.update([(name, name)])
        expected.append(name)
    for number in range(times):
        index = place(members.count)
        expected.insert(index, str(number))
        for name, word in insertion(members, index, str(number)).items():
            members.update([(name, word)])
            changed += 1
    positions = members.order.between(0, members.count)
    assert [members.get(name) for name in positions] == expected
    assert not any(name[16:].endswith("0000") for name in positions)
    return positions, changed


@pytest.mark.parametrize("place", PLACES)
def test_list_insertions_keep_positions_short_and_move_few_elements(place: str) -> None:
    positions, changed = inserted(PLACES[place], INSERTIONS)
    assert max(map(len, positions)) <= 32
    assert changed <= 25 * INSERTIONS


def test_long_list_positions_from_earlier_releases_do_not_grow() -> None:
    names = [f"{FIRST_POSITION}{'0001' * 30}{number:04x}" for number in range(1, 9)]
    positions, _ = inserted(PLACES["in the middle"], 300, *names)
    assert max(map(len, positions)) <= 144


def test_list_elements_that_are_too_large_to_move_get_longer_positions(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(list_positions, "RESPACED_BYTES_MAX", 0)
    positions, changed = inserted(PLACES["in the middle"], 100)
    assert (max(map(len, positions)), changed) == (44, 100)
