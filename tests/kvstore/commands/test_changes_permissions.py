"""Who may read only some keys hears of no others by following the changes."""

import pytest

from kvstore.commands.admin.permissions import Permissions
from kvstore.commands.table import find
from kvstore.execution.errors import CommandError


def may(keys: str, *options: str) -> bool:
    """Whether a user with these patterns may follow the changes so."""
    call = ("CHANGES", "0", *options)
    try:
        Permissions(f"on nopass {keys} resetchannels +@all").check(find(call), call)
    except CommandError:
        return False
    return True


@pytest.mark.parametrize("keys", ["~user:*", "%R~user:*", "~a ~user:*"])
def test_a_prefix_may_be_followed_that_may_be_read(keys: str) -> None:
    assert may(keys, "PREFIX", "user:")
    assert may(keys, "PREFIX", "user:ann")
    assert not may(keys)
    assert not may(keys, "PREFIX", "use")
    assert not may(keys, "PREFIX", "other:")


@pytest.mark.parametrize("keys", ["resetkeys", "~user:1", "%W~user:*", "~u?er:*", "~[u]ser:*", "~*:*"])
def test_what_allows_no_whole_prefix_allows_no_following(keys: str) -> None:
    assert not may(keys, "PREFIX", "user:")


def test_who_may_read_all_may_follow_all() -> None:
    assert may("~*")
    assert may("%R~*")
