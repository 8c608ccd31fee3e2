"""The change feed respects the key patterns that a user may read."""

import pytest

from kvstore.commands.admin.permissions import Permissions
from kvstore.commands.table import find
from kvstore.execution.errors import CommandError


def may(keys: str, *options: str) -> bool:
    """Return whether a user with these key patterns may send CHANGES with these arguments."""
    call = ("CHANGES", "0", *options)
    try:
        Permissions(f"on nopass {keys} resetchannels +@all").check(find(call), call)
    except CommandError:
        return False
    return True


@pytest.mark.parametrize("keys", ["~user:*", "%R~user:*", "~a ~user:*"])
def test_change_feed_is_allowed_only_for_a_prefix_that_the_user_may_read(keys: str) -> None:
    assert may(keys, "PREFIX", "user:")
    assert may(keys, "PREFIX", "user:ann")
    assert not may(keys)
    assert not may(keys, "PREFIX", "use")
    assert not may(keys, "PREFIX", "other:")


@pytest.mark.parametrize("keys", ["resetkeys", "~user:1", "%W~user:*", "~u?er:*", "~[u]ser:*", "~*:*"])
def test_change_feed_is_denied_if_no_read_pattern_covers_the_whole_prefix(keys: str) -> None:
    assert not may(keys, "PREFIX", "user:")


def test_user_that_may_read_all_keys_may_follow_all_changes() -> None:
    assert may("~*")
    assert may("%R~*")
