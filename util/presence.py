"""Checks of whether a file is there, for which only "no such file" means absent. Each raises any other OSError.

`Path.exists`, `is_dir`, `is_file` and `glob`, and their relatives in `os`, take what they cannot read for absent. A
node would then start empty beside data that has the wrong owner. So ruff bans those functions in the product, and
`tests/test_layout.py` the methods.
"""

import os
import stat
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from util.wording import reason_of

_ABSENT: Final = (FileNotFoundError, NotADirectoryError)


def exists(path: Path | str, *, follow_symlinks: bool = True) -> bool:
    """Return True if there is a file of any kind at `path`."""
    return _mode_of(path, follow_symlinks=follow_symlinks) is not None


def is_dir(path: Path | str) -> bool:
    """Return True if there is a directory at `path`."""
    return stat.S_ISDIR(_mode_of(path, follow_symlinks=True) or 0)


def is_file(path: Path | str) -> bool:
    """Return True if there is a regular file at `path`."""
    return stat.S_ISREG(_mode_of(path, follow_symlinks=True) or 0)


def is_symlink(path: Path) -> bool:
    """Return True if there is a symbolic link at `path`."""
    return stat.S_ISLNK(_mode_of(path, follow_symlinks=False) or 0)


def matching(directory: Path, pattern: str) -> list[Path]:
    """Return the entries of `directory` whose names match a shell pattern, sorted; none if there is no directory."""
    try:
        return sorted(each for each in directory.iterdir() if fnmatchcase(each.name, pattern))
    except _ABSENT:
        return []


def describe_file_error(error: OSError) -> str:
    """Return the message for an error that has a file name."""
    advice = "; check the owner and the mode of it and its folders" if isinstance(error, PermissionError) else ""
    return f"Cannot access {error.filename}: {reason_of(error)}{advice}."


def _mode_of(path: Path | str, *, follow_symlinks: bool) -> int | None:
    try:
        return os.stat(path, follow_symlinks=follow_symlinks).st_mode  # noqa: PTH116  # Path("") would be "."
    except _ABSENT:
        return None
