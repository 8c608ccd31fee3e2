"""Garbage collector tuning: a node with much data does not pause for full collections."""

import gc
import weakref

import pytest

from server import resources


class Cycle:
    """A reference cycle, which only the collector can free."""

    def __init__(self) -> None:
        self.me = self


@pytest.fixture(autouse=True)
def _as_before():
    thresholds = gc.get_threshold()
    yield
    gc.unfreeze()
    gc.set_threshold(*thresholds)


def test_gc_scans_long_lived_objects_only_once() -> None:
    held = [[str(number)] for number in range(10_000)]
    resources.tune_gc()
    held += [[str(number)] for number in range(10_000)]
    assert len(gc.get_objects()) > 9_000
    resources.collect_recent()
    assert len(gc.get_objects()) < 1_000
    assert len(held) == 20_000


def test_gc_still_frees_new_reference_cycles() -> None:
    resources.tune_gc()
    cycle = Cycle()
    gone = weakref.ref(cycle)
    del cycle
    resources.collect_recent()
    assert gone() is None


def test_full_gc_frees_frozen_reference_cycles() -> None:
    cycle = Cycle()
    resources.tune_gc()
    gone = weakref.ref(cycle)
    del cycle
    resources.collect_recent()
    assert gone() is not None
    resources.collect_all()
    assert gone() is None
