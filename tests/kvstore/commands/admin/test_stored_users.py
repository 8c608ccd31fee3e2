"""The record of a user gives back the rules that `ACL SETUSER` has accepted."""

import pytest

from kvstore.commands.admin.acl_users import user_from
from kvstore.commands.admin.permissions import Permissions
from tests.kvstore.commands.batches import Store

ONLY_85 = "[^\0-\x84\x86-\xff]"
"""The class that stands for the byte 0x85 in a record."""


@pytest.mark.parametrize(
    "rules",
    [["~\xc4\x85*"], [f"~{ONLY_85}"], ["%R~\x85", "%W~\\\x85", f"~{ONLY_85}"], [f"&[{ONLY_85}"], [f"&{ONLY_85}"]],
    ids=ascii,
)
def test_record_is_unchanged_by_parsing_and_formatting(rules):
    store = Store()
    assert store.ask("ACL", "SETUSER", "ann", *rules) == "+OK\r\n"
    ((_, content),) = store.changes
    assert str(user_from(content)) == content


@pytest.mark.parametrize("pattern", [f"~[{ONLY_85}", f"%R~\\{ONLY_85}"], ids=ascii)
def test_key_pattern_that_older_releases_would_misread_is_refused(pattern):
    store = Store()
    assert "cannot be stored" in store.ask("ACL", "SETUSER", "ann", pattern)
    assert not store.changes


def test_such_a_pattern_in_a_record_of_an_older_release_means_what_it_says():
    permissions = Permissions(f"on ~[{ONLY_85} resetchannels +@all")
    assert [permissions.may_read(key) for key in ("a", "\x85")] == [True, False]


@pytest.mark.parametrize("rules", [["(~a* +get)"], ["(~a*", "+get)"], ["()"]])
def test_selector_is_refused_as_not_supported(rules):
    store = Store()
    assert "Selectors are not supported" in store.ask("ACL", "SETUSER", "ann", "on", *rules)
    assert not store.changes
