"""The submissions of a class: folders, archives, and the exports of Canvas, Moodle, Gradescope and GitHub Classroom."""

import contextlib
import os
import re
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from simulator.grading.intake.archives import SUFFIX, ArchiveError, Unpacker, is_archive
from simulator.grading.intake.gradescope import METADATA, students_in
from simulator.scenarios.loading import ConfigError
from util.presence import is_dir, is_file
from util.terminal import as_text

_CLASS_BYTES_MAX: Final = 4_000_000_000
_CLASS_FILES_MAX: Final = 500_000
_MOODLE: Final = re.compile(r"(?P<who>.+?_assignsubmission)_(?P<plugin>[a-z]+)(_(?P<file>.*))?")
"""`Ann Lee_101_assignsubmission_file`, as a folder or before the name of a file."""
_CANVAS: Final = re.compile(
    r"(?P<who>(LATE_)?anon_[^\W_]+|.*?_\d+)_((?P<upload>\d+)_(?P<file>.+)|(?P<page>(text|link)\.html))"
)
"""`leeann_LATE_101_5001_raft.py`, with the IDs of the student and of the upload."""
_CANVAS_VERSION: Final = re.compile(r"(?<=[^.])(-\d+|-[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})+(?=(\.\w+)?$)")
"""The part that Canvas adds to a name that the student has used before, as in `raft-2.py`."""
_CANVAS_SHIFTED_ID: Final = re.compile(r"^\d+_(?=\w)")
"""The ID of an upload, which `_CANVAS` leaves in the file's name if the group has a name such as `team_1`."""
_EXPORT_FOLDER: Final = re.compile(r"assignment_\d+_export|(.*-)?submissions")
"""The folder that Gradescope or `gh classroom clone` puts around the submissions."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Submission:
    """The work of one student or group."""

    name: str
    path: Path | None = None
    """The submission's own folder, or the file that is its program."""
    uploads: Mapping[str, Path] = field(default_factory=dict)
    """Without a `path`, its files by the names that the student gave them."""
    is_temporary: bool = False
    """True if the files were unpacked for this grading alone."""
    students: Sequence[Mapping[str, str]] = ()

    def files(self) -> dict[Path, Path]:
        """Return the files and links by their paths within the submission."""
        if self.path is None:
            return {Path(name): path for name, path in self.uploads.items()}
        found = os.walk(self.path)  # noqa: TID251  # the copy names what is unreadable
        paths = [Path(parent, name) for parent, _, names in found for name in names] or [self.path]
        return {each.relative_to(self.path): each for each in paths}


def is_visible(name: str) -> bool:
    """Return False for hidden files, and for those that an operating system adds."""
    if _MOODLE.fullmatch(name):  # a student who has only one name may have "." as the other
        return not name.startswith("._")
    return not name.startswith(".") and name not in {"__MACOSX", "Thumbs.db", "desktop.ini"}


def entries_of(folder: Path) -> list[Path]:
    """Return the visible files and folders in a folder."""
    return sorted(each for each in folder.iterdir() if is_visible(each.name))


@contextlib.contextmanager
def opened_class(source: Path, *, are_programs: bool) -> Iterator[list[Submission]]:
    """Provide the submissions in a folder or an archive. With `are_programs`, each file is one."""
    with contextlib.ExitStack() as stack:
        folder, is_packed = source.absolute(), is_file(source)
        if is_packed:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="grade-class-")))
            try:
                Unpacker(bytes_max=_CLASS_BYTES_MAX, files_max=_CLASS_FILES_MAX).unpack(source, folder)
            except ArchiveError as error:
                raise ConfigError(f"--submissions: {error}.") from None
        entries = entries_of(folder)
        is_top_of_archive = is_packed
        while len(entries) == 1 and _surrounds_class(entries[0], is_packed=is_top_of_archive):
            folder, entries, is_top_of_archive = entries[0], entries_of(entries[0]), False
        if are_programs:
            rule = "without --replica, each file is one"
            found = [Submission(name=each.name, path=each) for each in entries if not is_dir(each)]
        else:
            rule = "with --replica, each subfolder, archive or upload to Canvas or Moodle is one"
            found = _submissions(entries)
        if not found:
            raise ConfigError(f"{source}: no submission found; {rule}.")
        used = {folder / METADATA, *(path for each in found for path in (each.path, *each.uploads.values()))}
        for each in entries:
            if each not in used:
                print(as_text(f"{source / each.name}: not a submission; {rule}."), file=sys.stderr)
        students = students_in(folder)
        yield [replace(each, is_temporary=is_packed, students=students.get(each.name, ())) for each in found]


def _surrounds_class(entry: Path, *, is_packed: bool) -> bool:
    if not is_dir(entry) or _MOODLE.fullmatch(entry.name):
        return False
    has_export = any(each.name == METADATA or _MOODLE.fullmatch(each.name) for each in entries_of(entry))
    return is_packed or has_export or _EXPORT_FOLDER.fullmatch(entry.name) is not None


def _submissions(entries: Sequence[Path]) -> list[Submission]:
    moodle = {each: match for each in entries if (match := _MOODLE.fullmatch(each.name))}
    with_files = {each["who"] for each in moodle.values() if each["plugin"] == "file"}
    is_canvas = _may_be_canvas(entries)
    folders: dict[str, Path] = {}
    uploads: dict[str, dict[str, Path]] = {}
    for each in sorted(entries, key=_upload_number):
        match = moodle.get(each)
        if match and match["plugin"] != "file" and match["who"] in with_files:
            continue  # a comment or an online text beside the student's files
        if is_dir(each):
            folders[each.name] = each
        elif upload := _upload(each, is_canvas=is_canvas):
            who, names = upload[0], [name for name in upload[1] if name.strip(".")]
            uploads.setdefault(who, {}).update(dict.fromkeys(names, each))
            for name in () if match or is_archive(each) else names:
                uploads[who].setdefault(_CANVAS_SHIFTED_ID.sub("", name), each)
    found = [Submission(name=name, path=path) for name, path in folders.items()]
    found += [
        Submission(name=min(files.values()).name if who in folders else who, uploads=files)
        for who, files in uploads.items()
        if files
    ]
    return sorted(found, key=lambda each: each.name)


def _may_be_canvas(entries: Sequence[Path]) -> bool:
    """Return False for archives such as `cs_3700_4_ann.zip`, which would all be the uploads of a single student."""
    owners = {each: match["who"] for each in entries if is_file(each) and (match := _CANVAS.fullmatch(each.name))}
    return not (len(owners) > 1 == len(set(owners.values())) and all(map(is_archive, owners)))


def _upload_number(path: Path) -> int:
    """Return Canvas's ID of an upload, so that a later one replaces an earlier one of the same name."""
    match = _CANVAS.fullmatch(path.name)
    return int(match["upload"] or 0) if match else 0


def _upload(path: Path, *, is_canvas: bool) -> tuple[str, list[str]] | None:
    """Return the submission to which a file belongs, and its names there."""
    if (match := _MOODLE.fullmatch(path.name)) and match["file"]:
        return f"{match['who']}_{match['plugin']}", [match["file"]]
    if is_canvas and (match := _CANVAS.fullmatch(path.name)):
        name = match["file"] or match["page"]
        # The number may also be the student's own, so the file gets both names.
        return match["who"], [name] if is_archive(path) else [name, _CANVAS_VERSION.sub("", name)]
    return (SUFFIX.sub("", path.name), [path.name]) if is_archive(path) else None
