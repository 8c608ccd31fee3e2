"""The released names of the modules that are now in `messages.kvstore`."""

from importlib import import_module

import pytest


@pytest.mark.parametrize("name", ["batch", "call", "forwarding", "gateway", "sizes", "store"])
def test_released_module_has_the_same_objects_as_the_moved_one(name):
    old, new = import_module(f"messages.{name}"), import_module(f"messages.kvstore.{name}")
    public = [each for each in vars(new) if not each.startswith("_")]
    assert public
    assert [each for each in public if getattr(old, each) is not getattr(new, each)] == []


def test_other_missing_module_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        import_module("messages.missing")
