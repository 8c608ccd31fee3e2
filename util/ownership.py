"""The ownership of files that root creates in another user's directory."""

import os
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from util.presence import exists, is_dir


@contextmanager
def keeping_owner(*directories: Path, left_over: Collection[Path] = ()) -> Iterator[None]:
    """Give the files that root creates or replaces in the block to the user of their directory, even after an error.

    A node that runs as that user could otherwise not read them. Files that belonged to root before are left alone,
    except in `left_over`: the files and folders that an interrupted run has written.
    """
    if sys.platform == "win32" or os.geteuid() != 0:
        yield
        return
    owners = {top: owner for each in directories if (owner := _user_of(top := _highest_new(each))) is not None}
    mine = [each.parent.resolve() / each.name for each in left_over]
    before = {path for each in owners for path, _ in _owned_by_root(each) if not any(map(path.is_relative_to, mine))}
    new = {each for each in owners if not exists(each)}
    try:
        yield
    finally:
        for directory, owner in owners.items():
            for path, parent in _owned_by_root(directory):
                if path not in before:
                    os.chown(path.name, owner.st_uid, owner.st_gid, dir_fd=parent, follow_symlinks=False)
            if directory in new and is_dir(directory):
                os.chown(directory, owner.st_uid, owner.st_gid, follow_symlinks=False)


def _highest_new(directory: Path) -> Path:
    """Return the first folder that must be created for `directory`, or `directory` itself if it exists."""
    directory = directory.resolve()
    return next((each for each in reversed(directory.parents) if not exists(each)), directory)


def _user_of(directory: Path) -> os.stat_result | None:
    """Return the status of a file of the user whose node uses `directory`; None if that is root.

    A new directory is for the owner of its parent. A volume that belongs to root is for the owner of its contents.
    """
    with suppress(OSError):
        for path in (directory, *sorted(directory.iterdir())) if exists(directory) else (directory.parent,):
            if (found := path.lstat()).st_uid != 0:
                return found
    return None


def _owned_by_root(directory: Path) -> Iterator[tuple[Path, int]]:
    """Yield root's files with the descriptors of their parents. Links are left out: they may lead anywhere."""
    for folder, folders, files, parent in os.fwalk(directory) if is_dir(directory) else ():  # noqa: TID251  # root can read what it wrote
        for name in (*folders, *files):
            with suppress(FileNotFoundError):
                found = os.stat(name, dir_fd=parent, follow_symlinks=False)
                if found.st_uid == 0 and (name in folders or found.st_nlink == 1):
                    yield Path(folder, name), parent
