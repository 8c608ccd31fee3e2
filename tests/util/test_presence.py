"""Only "no such file" means absent."""

import errno

import pytest

from tests.permissions import unreadable
from util.presence import exists, is_dir, is_file, is_symlink, matching

CHECKS = (exists, is_dir, is_file, is_symlink, lambda path: bool(matching(path, "*")))


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("folder", [True, True, False, False, True]),
        ("folder/file", [True, False, True, False, False]),
        ("dangling", [False, False, False, True, False]),
        ("missing", [False] * 5),
        ("folder/file/below", [False] * 5),
    ],
)
def test_each_kind_of_file_is_told_apart(tmp_path, name, expected):
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder/file").touch()
    (tmp_path / "dangling").symlink_to("missing")
    assert [check(tmp_path / name) for check in CHECKS] == expected


@pytest.mark.parametrize("check", CHECKS)
def test_file_in_a_closed_folder_is_an_error(tmp_path, check):
    with unreadable(tmp_path), pytest.raises(PermissionError):
        check(tmp_path / "file")


def test_loop_of_links_is_an_error(tmp_path):
    (tmp_path / "loop").symlink_to("loop")
    assert exists(tmp_path / "loop", follow_symlinks=False)
    with pytest.raises(OSError, check=lambda error: error.errno == errno.ELOOP):
        exists(tmp_path / "loop")
