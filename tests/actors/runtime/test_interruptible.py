"""Iteration and sorting in slices give the same results as the built-in functions."""

import random

import pytest

from actors.runtime import interruptible as module
from actors.runtime.interruptible import AT_ONCE, interruptible, sorted_names

NAMES = [f"name:{number:06}" for number in range(5 * AT_ONCE + 7)]


@pytest.mark.parametrize("count", [0, AT_ONCE, AT_ONCE + 1, 2 * AT_ONCE])
def test_interruptible_iteration_yields_all_items_in_order(count: int) -> None:
    assert list(interruptible(NAMES[:count])) == NAMES[:count]


@pytest.mark.parametrize(
    "names",
    [NAMES, NAMES[::-1], random.Random(1).sample(NAMES, len(NAMES))],
    ids=["ascending", "descending", "shuffled"],
)
def test_many_names_are_sorted_by_calls_of_bounded_size(names: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    sizes = []

    def counting_sorted(items):
        result = sorted(items)
        sizes.append(len(result))
        return result

    monkeypatch.setattr(module, "sorted", counting_sorted, raising=False)
    assert sorted_names(dict.fromkeys(names)) == NAMES
    assert max(sizes) <= 1.1 * AT_ONCE
