"""The unpacking of untrusted zip and tar files, within limits of size and never outside the target folder.

An archive with a path that leads outside is refused. Links with an absolute target or `..` are left out.
"""

import bz2
import contextlib
import errno
import gzip
import io
import lzma
import os
import re
import stat
import tarfile
import tempfile
import zipfile
import zlib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import IO, Final, NamedTuple

from util.wording import reason_of

SUFFIX: Final = re.compile(r"\.(zip|tgz|tar(-\d+)?(\.(gz|bz2|xz))?|rar|7z)$", re.IGNORECASE)
"""The end of an archive's name. Canvas calls a second upload `.tar-1.gz`. Rar and 7z files get an error."""
DISK_FULL: Final = frozenset({errno.ENOSPC, errno.EDQUOT})
_DECOMPRESSORS: Final[Mapping[bytes, Callable[[Path], io.BufferedIOBase]]] = {
    b"\x1f\x8b": gzip.GzipFile,
    b"BZh": bz2.BZ2File,
    b"\xfd7zXZ": lzma.LZMAFile,
}
_DAMAGE: Final = (zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, ValueError, RuntimeError)
_CHUNK_BYTES: Final = 1 << 20
_LINK_BYTES_MAX: Final = 4096
_DEPTH_MAX: Final = 64
_ENCRYPTED_FLAG: Final = 0x1
_UTF8_FLAG: Final = 0x800


class ArchiveError(Exception):
    """An archive is damaged, unsafe or too large."""


class _Member(NamedTuple):
    """A file with its content, a symbolic link with its target, or else a folder."""

    name: str
    mode: int = 0
    content: IO[bytes] | None = None
    link: str = ""


def is_archive(path: Path) -> bool:
    """Return True for a file that is named like an archive."""
    return SUFFIX.search(path.name) is not None and path.is_file()


class Unpacker:
    """Unpacks archives, which share the limits. It counts the bytes that it writes, not those that are declared."""

    def __init__(self, *, bytes_max: int, files_max: int) -> None:
        self._bytes_max: Final = bytes_max
        self._files_max: Final = files_max
        self._bytes = self._files = 0

    def unpack(self, archive: Path, target: Path) -> None:
        """Unpack into the empty folder `target`. Raises `ArchiveError`, or `OSError` if the disk is full."""
        try:
            self._write(self._members(archive), target)
        except OSError as error:
            if error.errno in DISK_FULL:
                raise
            raise ArchiveError(f"cannot unpack {archive.name}: {reason_of(error)}") from None
        except _DAMAGE as error:
            raise ArchiveError(f"cannot unpack {archive.name}: not an intact zip or tar file ({error})") from None
        except ArchiveError as error:
            raise ArchiveError(f"cannot unpack {archive.name}: {error}") from None

    def _write(self, members: Iterator[_Member], target: Path) -> None:
        links: dict[Path, str] = {}
        for member in members:
            name = member.name.replace("\\", "/")  # as some archivers on Windows write it
            if name != "/" and not _leads_down(name):
                raise ArchiveError(f"{name[:200]!r} would be outside the folder, or is nested too deeply")
            path = target / name.lstrip("/")
            self._files += 1 + sum(not (target / each).exists() for each in PurePosixPath(name).parents)
            if self._files > self._files_max:
                raise ArchiveError(f"it has more than {self._files_max:,} files")
            (path.parent if member.content or member.link else path).mkdir(parents=True, exist_ok=True)
            if member.content:
                with path.open("wb") as file:
                    self._bytes += self._copy(member.content, file)
                path.chmod(0o755 if member.mode & stat.S_IXUSR else 0o644)
            elif member.link and _leads_down(member.link):  # other links, as in a virtualenv, are left out
                links[path] = member.link
        for path, link in links.items():  # last, so that nothing is written through a link
            path.symlink_to(link)

    def _copy(self, source: IO[bytes] | io.BufferedIOBase, target: IO[bytes]) -> int:
        size = 0
        while chunk := source.read(_CHUNK_BYTES):
            size += len(chunk)
            if self._bytes + size > self._bytes_max:
                raise ArchiveError(f"its content is larger than {self._bytes_max / 1e6:,.0f} MB")
            target.write(chunk)
        return size

    def _members(self, archive: Path) -> Iterator[_Member]:
        with archive.open("rb") as file:
            head = file.read(8)
        if head.startswith(b"PK"):
            yield from _zip_members(archive)
            return
        opener = next((each for magic, each in _DECOMPRESSORS.items() if head.startswith(magic)), None)
        # Decompressing first also limits the headers, which `tarfile` reads into memory.
        with opener(archive) if opener else archive.open("rb") as source, tempfile.TemporaryFile() as plain:
            self._copy(source, plain)
            plain.seek(0)
            yield from _tar_members(plain)


def _leads_down(name: str) -> bool:
    path = PurePosixPath(name)
    return not path.is_absolute() and ".." not in path.parts and len(path.parts) <= _DEPTH_MAX


def _zip_members(path: Path) -> Iterator[_Member]:
    with zipfile.ZipFile(path) as archive:
        for each in archive.infolist():
            name, mode = each.filename, each.external_attr >> 16
            if each.flag_bits & _ENCRYPTED_FLAG:
                raise ArchiveError("it needs a password")
            if each.compress_type not in {zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED}:  # `zipfile` bounds no other
                raise ArchiveError("it uses a compression other than Deflate")
            if not each.flag_bits & _UTF8_FLAG:
                with contextlib.suppress(UnicodeError):  # many archivers write UTF-8 without declaring it
                    name = name.encode("cp437").decode()
            with archive.open(each) as content:
                if stat.S_ISLNK(mode):
                    yield _Member(name, link=os.fsdecode(content.read(_LINK_BYTES_MAX)))
                else:
                    yield _Member(name) if name.endswith(("/", "\\")) else _Member(name, mode, content)


def _tar_members(file: IO[bytes]) -> Iterator[_Member]:
    with tarfile.open(fileobj=file, mode="r:") as archive:
        for each in archive:
            try:
                content = archive.extractfile(each) if each.isfile() or each.islnk() else None
            except KeyError:
                raise ArchiveError(f"{each.name[:200]!r} is a hard link to a file outside the archive") from None
            yield _Member(each.name, each.mode, content, each.linkname if each.issym() else "")
