"""The search for the folder in which a submission's program runs, which may be an inner one or inside an archive.

For a command that names no file, such as `cargo run`, the search passes only the folders that hold nothing but
documents and one subfolder.
"""

import contextlib
import os
import re
import shlex
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from simulator.grading.intake.archives import DISK_FULL, ArchiveError, Unpacker, is_archive
from simulator.grading.intake.exports import Submission, entries_of, is_visible
from simulator.real.programs import ProgramError, command_of
from util.wording import reason_of

_BYTES_MAX: Final = 500_000_000
_FILES_MAX: Final = 50_000
_NESTING_MAX: Final = 3
"""Limits for all archives of one submission: their content, and the depth of archives within archives."""
_LIBRARIES: Final = frozenset({"node_modules", "site-packages", "__pycache__"})
_DOCUMENT: Final = re.compile(r"readme|license|.*\.(md|txt|pdf|html|docx?|odt|png|jpe?g)", re.IGNORECASE)


def prepare(submission: Submission, replica: str | None, work: Path) -> tuple[Path, tuple[str, ...]]:
    """Return the directory and the command with which a submission runs, or raise `ProgramError`.

    It runs in its own folder if it can. Otherwise it is copied to the new folder `work`, and unpacked there.
    """
    try:
        if replica is None:
            work.mkdir()
            return work, _command_of_file(submission)
        directory = _in_place(submission, replica) or _in_copy(submission, replica, work)
    except (ArchiveError, shutil.Error) as error:
        shutil.rmtree(work, ignore_errors=True)
        raise ProgramError(f"{error}.") from None
    except OSError as error:
        if error.errno in DISK_FULL:  # not the student's fault, so it ends the grading
            raise
        raise ProgramError(f"{error.filename}: {reason_of(error)}.") from None
    return directory, command_in(directory, replica)


def command_in(directory: Path, program: str) -> tuple[str, ...]:
    """Return the command for a program whose paths are relative to `directory`."""
    try:
        with contextlib.chdir(directory):
            return command_of(program)
    except OSError as error:
        raise ProgramError(f"{error.filename}: {reason_of(error)}.") from None


def folder_with_files(root: Path, program: str) -> Path | None:
    """Return the outermost folder that has the files that a command names. Raises `ProgramError` if several do."""
    words = _words(program)
    files = [each for each in words if "." in each or "/" in each or each == program]
    if any((root / each).is_file() if each in files else (root / each).exists() for each in words):
        return root
    counts = {folder: sum((folder / each).is_file() for each in files) for folder in (_folders(root) if files else ())}
    most = max(counts.values(), default=0)
    found = {folder for folder, count in counts.items() if count == most > 0}
    outermost = sorted(each for each in found if found.isdisjoint(each.parents))
    if len(outermost) > 1:
        places = " and ".join(str(each.relative_to(root)) for each in outermost[:2])
        raise ProgramError(f"it is in several folders, such as {places}; remove all but one.")
    return next(iter(outermost), None)


def _command_of_file(submission: Submission) -> tuple[str, ...]:
    assert submission.path is not None
    program = shlex.quote(f"./{submission.name}")
    if is_archive(submission.path):
        raise ProgramError(f"{submission.name} is an archive; name the program in it with --replica.")
    if submission.is_temporary and submission.path.suffix != ".py":
        submission.path.chmod(0o755)
    return command_in(submission.path.parent, program)


def _in_place(submission: Submission, program: str) -> Path | None:
    if submission.path is None or submission.is_temporary:
        return None
    directory = _directory(submission.path, program)
    return None if directory is None or _not_executable(directory, program) else directory


def _in_copy(submission: Submission, program: str, work: Path) -> Path:
    work.mkdir()
    if submission.path is not None:
        shutil.copytree(submission.path, work, symlinks=True, dirs_exist_ok=True)
        for parent, _, _ in os.walk(work):  # noqa: TID251  # the copy has named what is unreadable
            Path(parent).chmod(0o755)  # the original may be read-only
    for name, path in submission.uploads.items():
        shutil.copy(path, work / name)
    unpacker, depth = Unpacker(bytes_max=_BYTES_MAX, files_max=_FILES_MAX), 0
    while (directory := _directory(work, program)) is None:
        if (depth := depth + 1) > _NESTING_MAX:
            raise ArchiveError(f"its archives are nested more than {_NESTING_MAX} deep")
        for archive in _archives(work):
            unpacked = Path(tempfile.mkdtemp(dir=archive.parent))
            unpacker.unpack(archive, unpacked)
            archive.unlink()
            unpacked.rename(archive)
    if (file := _not_executable(directory, program)) and file.resolve().is_relative_to(work.resolve()):
        file.chmod(0o755)  # uploads lose their permissions
    return directory


def _directory(root: Path, program: str) -> Path | None:
    """Return the folder in which to run a command, or None if the program may still be in an archive."""
    if found := folder_with_files(root, program):
        return found
    # A command such as `cargo run` or `python -m raft.main` names no file. Pass the folders that only wrap another.
    words, folder = _words(program), root
    names = {re.split(r"[./:]", each.removeprefix("./"))[0] for word in words for each in word.split()}
    while True:
        entries = [e for e in entries_of(folder) if e.is_dir() or not (is_archive(e) or _DOCUMENT.fullmatch(e.name))]
        if len(entries) != 1 or not entries[0].is_dir() or entries[0].is_symlink() or entries[0].name in names:
            break
        folder = entries[0]
    lacks_file = any(Path(each).suffix or "/" in each for each in words)
    return None if (lacks_file or not entries) and _archives(root) else folder


def _words(program: str) -> list[str]:
    """Return the words of a command that may be paths within a submission."""
    try:
        words = shlex.split(program)
    except ValueError:
        return [program]
    if words and "/" not in words[0] and shutil.which(words[0]):
        del words[0]
    return [each for each in words if each.strip("./") and not each.startswith(("-", "/", "../")) and len(each) < 256]


def _not_executable(directory: Path, program: str) -> Path | None:
    """Return the file with which a command begins, if it needs the permission to execute and lacks it."""
    for word in _words(program)[:1]:
        file = directory / word
        if program.lstrip("'\" ").startswith(word) and file.suffix != ".py" and file.is_file():
            return None if os.access(file, os.X_OK) else file
    return None


def _folders(root: Path) -> Iterator[Path]:
    for parent, children, _ in os.walk(root):  # noqa: TID251  # a search; the copy names what is unreadable
        children[:] = [each for each in children if is_visible(each) and each not in _LIBRARIES]
        yield Path(parent)


def _archives(root: Path) -> list[Path]:
    return [each for folder in _folders(root) for each in entries_of(folder) if is_archive(each)]
