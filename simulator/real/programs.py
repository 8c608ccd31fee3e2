"""Resolution of `--replica` to a command line, with clear errors for programs that cannot be executed."""

import codecs
import os
import shlex
import shutil
import sys
from pathlib import Path
from typing import Final

from util.presence import describe_file_error, is_file

_HEAD_BYTES: Final = 512
_MARK: Final = b"#!"


class ProgramError(Exception):
    """The replica program cannot be started; the message gives the reason in one sentence."""


def command_of(program: Path | str) -> tuple[str, ...]:
    """Return the argument list for `program`: a file, or a shell-quoted command line that names a file or PATH command.

    A `.py` file that is not executable, or has no `#!` line, is run with this interpreter.
    """
    try:
        return _command_of(str(program))
    except OSError as error:
        raise ProgramError(describe_file_error(error)) from None


def _command_of(text: str) -> tuple[str, ...]:
    if os.path.isfile(text):  # noqa: PTH113, TID251  # a command line may be too long for a file name
        return _command(Path(text), text)
    try:
        first, *arguments = shlex.split(text) or [text]
    except ValueError:
        raise ProgramError(f"{text}: unterminated quotation mark.") from None
    path = first if "/" in first or is_file(Path(first)) else shutil.which(first)
    if path is None or not is_file(Path(path)):
        raise ProgramError(f"{first}: replica program not found.")
    return (*_command(Path(path), first), *arguments)


def _command(path: Path, named: str) -> tuple[str, ...]:
    """Return the command that runs `path`. Symlinks are not resolved: Python finds its virtualenv by the
    invoked path.
    """
    absolute = str(path.absolute())
    if os.access(path, os.X_OK) and _runs_directly(path, named):
        return (absolute,)
    if path.suffix == ".py":
        return (sys.executable, absolute)
    raise ProgramError(f"{named}: the program is not executable; run chmod +x on it.")


def _runs_directly(path: Path, named: str) -> bool:
    """Return False for a `.py` file without a shebang line, and raise `ProgramError` for any other bad beginning.

    The OS would report that less clearly, and only after the run has started.
    """
    try:
        with path.open("rb") as file:
            head = file.read(_HEAD_BYTES)
    except OSError:
        return True  # an executable need not be readable
    if head.startswith(codecs.BOM_UTF8 + _MARK):
        raise ProgramError(f"{named}: a byte-order mark precedes the #! line; save the file without it.")
    if head.startswith(_MARK):
        _check_interpreter(head.split(b"\n")[0].removeprefix(_MARK).decode(errors="replace"), named)
    elif b"\0" not in head:
        if path.suffix == ".py":
            return False
        raise ProgramError(f"{named}: the script has no #! line; add one such as #!/usr/bin/env python3.")
    return True


def _check_interpreter(line: str, named: str) -> None:
    if line.endswith("\r"):
        raise ProgramError(
            f"{named}: Windows line endings add a carriage return to the interpreter {line.strip()!r}; save the "
            "file with Unix line endings."
        )
    words = line.split()
    if not words:
        raise ProgramError(f"{named}: the #! line names no interpreter.")
    if not is_file(Path(words[0])):
        raise ProgramError(f"{named}: the interpreter {words[0]} in its #! line does not exist.")
    wanted = next((word for word in words[1:] if not word.startswith("-") and "=" not in word), None)
    if Path(words[0]).name == "env" and wanted is not None and shutil.which(wanted) is None:
        raise ProgramError(f"{named}: the interpreter {wanted} in its #! line is not on PATH.")
