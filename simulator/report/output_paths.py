"""Output files and directories: writability checks that run before the work and leave nothing behind, and writing."""

import itertools
import sys
import tempfile
from contextlib import AbstractContextManager, nullcontext, redirect_stdout, suppress
from pathlib import Path

from simulator.scenarios.loading import ConfigError
from util.presence import exists, is_dir, is_file
from util.text_files import STANDARD_STREAM
from util.wording import reason_of


def check_file(path: Path, what: str) -> None:
    """Raise `ConfigError` unless `path` is writable; `what` names the content in the message, such as 'the report'."""
    if str(path) == STANDARD_STREAM:
        return
    try:
        if is_dir(path) or not is_dir(path.parent):
            raise ConfigError(f"{path}: cannot write {what}; name a file in an existing directory.")
        _try_file(path)
    except OSError as error:
        raise _refused(path, what, error) from None


def check_directory(path: Path) -> None:
    """Raise `ConfigError` unless `path` is a writable directory for trails, or can be created as one."""
    try:
        if not is_dir(path) and (exists(path) or not is_dir(path.parent)):
            raise ConfigError(
                f"{path}: cannot write trails; name a directory, or a new one inside an existing directory."
            )
        with tempfile.TemporaryDirectory(dir=path if is_dir(path) else path.parent):
            pass
    except OSError as error:
        raise ConfigError(f"{path}: cannot write trails: {reason_of(error)}.") from None


def text_beside(path: Path | None) -> AbstractContextManager[object]:
    """Send printed text to standard error while `path` is `-`, so that standard output gets that file alone."""
    return redirect_stdout(sys.stderr) if str(path) == STANDARD_STREAM else nullcontext()


def write_file(path: Path, content: bytes, what: str) -> None:
    """Write `content` to `path`, or raise `ConfigError`; `what` names the content in the message."""
    try:
        if str(path) == STANDARD_STREAM and sys.__stdout__ is not None:
            sys.__stdout__.buffer.write(content)
        else:
            path.write_bytes(content)
    except OSError as error:
        raise _refused(path, what, error) from None


def new_trail_directory(parent: Path, name: str) -> Path:
    """Create a new directory in `parent`, appending a number to `name` if that is taken. Raises `ConfigError`."""
    try:
        parent.mkdir(exist_ok=True)
        for number in itertools.count(1):
            directory = parent / (name if number == 1 else f"{name}-{number}")
            with suppress(FileExistsError):
                directory.mkdir()
                return directory
    except OSError as error:
        raise ConfigError(f"{parent}: cannot write trails: {reason_of(error)}.") from None
    raise AssertionError("unreachable: the search for an unused name ended")


def _try_file(path: Path) -> None:
    """Test that `path` can be opened for writing. Pipes and devices are skipped, since opening them has side
    effects.
    """
    is_new = not exists(path)
    if not is_new and not is_file(path):
        return
    target = path.resolve()
    with target.open("ab"):
        pass
    if is_new:
        target.unlink()


def _refused(path: Path, what: str, error: OSError) -> ConfigError:
    return ConfigError(f"{path}: cannot write {what}: {reason_of(error)}.")
