"""A node that holds much does not stand still to look for what nobody refers to."""

import gc
import weakref

import pytest

from server import resources


class Knot:
    """Refers to itself, so only the collector can free it."""

    def __init__(self) -> None:
        self.me = self


@pytest.fixture(autouse=True)
def _as_before():
    thresholds = gc.get_threshold()
    yield
    gc.unfreeze()
    gc.set_threshold(*thresholds)


def test_what_is_held_is_looked_at_once() -> None:
    held = [[str(number)] for number in range(10_000)]
    resources.tune_gc()
    held += [[str(number)] for number in range(10_000)]
    assert len(gc.get_objects()) > 9_000
    resources.collect_recent()
    assert len(gc.get_objects()) < 1_000
    assert len(held) == 20_000


def test_what_refers_to_itself_is_freed_all_the_same() -> None:
    resources.tune_gc()
    knot = Knot()
    gone = weakref.ref(knot)
    del knot
    resources.collect_recent()
    assert gone() is None


def test_what_was_in_use_is_freed_when_everything_is_looked_at() -> None:
    knot = Knot()
    resources.tune_gc()
    gone = weakref.ref(knot)
    del knot
    resources.collect_recent()
    assert gone() is not None
    resources.collect_all()
    assert gone() is None
