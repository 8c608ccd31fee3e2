"""The released names of the modules that are now in `messages.kvstore`."""

from importlib import import_module

import pytest


@pytest.mark.parametrize("name", ["batch", "call", "forwarding", "gateway", "sizes", "store"])
def test_released_name_is_an_alias_of_the_moved_module(name):
    assert import_module(f"messages.{name}") is import_module(f"messages.kvstore.{name}")


def test_other_missing_module_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        import_module("messages.missing")
