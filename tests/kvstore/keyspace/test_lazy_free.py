"""The names of deleted members are released in sorted order, in steps of bounded work."""

from random import Random

import pytest

from kvstore.keyspace import lazy_free
from kvstore.keyspace.lazy_free import SortedDrain


@pytest.mark.parametrize("count", [0, 1, 99, 100, 101, 1_000])
def test_lazy_freeing_returns_each_member_name_once_in_order_and_in_bounded_steps(
    count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lazy_free, "SORTED_AT_ONCE", 100)
    names = [f"{number:04}" for number in range(count)]
    parts: list[dict[str, str]] = [{} for _ in range(50)]
    random = Random(count)
    for name in names:
        random.choice(parts)[name] = "x"
    taken_apart, found, emptied = SortedDrain(parts), [], []
    while not taken_apart.is_drained:
        before = sum(map(len, parts))
        piece = taken_apart.take(30)
        assert len(piece) <= 30
        found += piece
        emptied.append(before - sum(map(len, parts)))
    assert found == names
    assert max(emptied) < 200, "one step sorted too many names"
