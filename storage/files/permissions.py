"""File modes: only the node's own user may read its data, whatever the umask or the mode of the parent directory."""

import stat
from pathlib import Path
from typing import Final

from util.presence import is_symlink

PRIVATE_FILE: Final = 0o600

_GROUP_AND_OTHERS: Final = 0o077


def make_private(path: Path) -> list[OSError]:
    """Remove the permissions of group and others from `path` and everything below it; return what failed.

    A missing path is no error. Symbolic links below `path` are not followed. No file is opened, because closing one
    would release SQLite's locks on it.
    """
    errors: list[OSError] = []
    try:
        mode = path.stat().st_mode
        if stat.S_ISDIR(mode):
            errors += (error for child in path.iterdir() if not is_symlink(child) for error in make_private(child))
        if mode & _GROUP_AND_OTHERS and (stat.S_ISDIR(mode) or stat.S_ISREG(mode)):
            path.chmod(stat.S_IMODE(mode) & ~_GROUP_AND_OTHERS)
    except FileNotFoundError:
        pass
    except OSError as error:
        errors.append(error)
    return errors
