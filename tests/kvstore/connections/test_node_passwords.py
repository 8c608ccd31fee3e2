"""The passwords with which a node may join."""

import pytest

from kvstore.commands.admin.acl_users import LOCKED, password_hash
from kvstore.connections.auth import Users
from kvstore.keyspace.file_password import FilePassword

ACL, ADMIN = password_hash("acl"), password_hash("admin")
GUESSES = {"", "own", "files", "acl", "admin"}


@pytest.mark.parametrize(
    ("files", "records", "admitted"),
    [
        ("", {}, GUESSES),
        ("files", {}, {"files"}),
        ("files", {"default": "on nopass ~* &* +@all"}, GUESSES),
        ("files", {"default": f"on #{ACL} ~* &* +@all"}, {"acl"}),
        ("files", {"default": f"on #{LOCKED} ~* &* +@all"}, set()),
        ("files", {"default": "off resetchannels -@all"}, {"files"}),
        ("", {"default": "off ~* &* +@all"}, set()),
        ("", {"default": "off nopass ~* &* +@all"}, set()),
        ("", {"default": "off ~* &* +@all", "ann": f"on #{ADMIN} ~* &* +@all"}, {"admin"}),
        ("", {"default": "on ~* &* -@all"}, set()),
        ("", {"default": "on nopass ~public:* &* +@all", "ann": f"on #{ADMIN} ~* &* +@all"}, {"admin"}),
        ("files", {"default": "on nopass ~* &* +@read"}, {"files"}),
        ("files", {"ann": "on nopass ~* &* +@all", "bob": f"on #{password_hash('')} ~* &* +@all"}, {"files"}),
        ("files", {"ann": f"off #{ADMIN} ~* &* +@all", "app": f"on #{ACL} ~app:* &* +@all"}, {"files"}),
    ],
)
def test_node_needs_the_password_of_default_or_of_an_unrestricted_user(files, records, admitted) -> None:
    users = Users(b"own" if files else None)
    users.records, users.file_password = records, FilePassword(files and password_hash(files))
    assert set(filter(users.admits_node, GUESSES)) == admitted
    assert users.is_open == users.admits_backup("default", "") == (admitted == GUESSES)
    if not users.is_open:
        assert len(users.node_logins) == len(admitted), "a refusal names each kind of password that would work"


@pytest.mark.parametrize(
    ("own", "default", "is_open", "is_console_open"),
    [
        (None, "on ~* &* +@all", True, True),
        (None, "on ~* &* -@all", False, False),
        (None, "on ~* &* -@all +info", False, True),
        (None, f"on #{ACL} ~* &* +@all", False, False),
        (None, f"on #{password_hash('')} ~* &* +@all", False, False),
        (b"own", "on nopass ~* &* +@all", True, False),
    ],
)
def test_nothing_gives_a_stranger_more_than_a_client_without_a_login_gets(own, default, is_open, is_console_open):
    users = Users(own)
    users.records = {"default": default}
    assert (users.admits_node(""), users.admits_backup("default", "")) == (is_open, is_open)
    assert users.is_console_open == is_console_open
