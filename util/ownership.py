"""The ownership of files that root creates in another user's directory."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path


@contextmanager
def keeping_owner(*directories: Path) -> Iterator[None]:
    """Give the files that root creates or replaces in the block to the owner of their directory, even after an error.

    A node that runs as that user could otherwise not read them. Files that belonged to root before are left alone.
    """
    if sys.platform == "win32" or os.geteuid() != 0:
        yield
        return
    owners = {each: owner for each in directories if each.is_dir() and (owner := each.stat()).st_uid != 0}
    before = {path for each in owners for path, _ in _owned_by_root(each)}
    try:
        yield
    finally:
        for directory, owner in owners.items():
            for path, parent in _owned_by_root(directory):
                if path not in before:
                    os.chown(path.name, owner.st_uid, owner.st_gid, dir_fd=parent, follow_symlinks=False)


def _owned_by_root(directory: Path) -> Iterator[tuple[Path, int]]:
    """Yield root's files with the descriptors of their parents. Links are left out: they may lead anywhere."""
    for folder, folders, files, parent in os.fwalk(directory.resolve()):
        for name in (*folders, *files):
            with suppress(FileNotFoundError):
                found = os.stat(name, dir_fd=parent, follow_symlinks=False)
                if found.st_uid == 0 and (name in folders or found.st_nlink == 1):
                    yield Path(folder, name), parent
