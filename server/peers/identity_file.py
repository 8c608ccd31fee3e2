"""Reading, writing and repairing `DIR/node.json`, which has the state of a data directory (`directory_state`).

The file is replaced atomically, so a crash leaves either the old or the new content.
"""

import errno
import os
import threading
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from protocol.net.errors import ClusterError
from server.peers.cluster_secret import disk_of, new_secret
from server.peers.directory_state import (
    DirectoryState,
    InCluster,
    New,
    Record,
    encode,
    fails_checksum,
    has_newer_format,
    record_of,
    state_of,
    with_checksum,
)
from server.peers.identity import Identity
from storage.files.atomic_file import opened_directory, write_atomically_in
from storage.schema import PRIVATE, sync
from util.systems import drop_cached_pages, full_sync
from util.typed_json import decode_json

FILE: Final = "node.json"

_FLIPPED_BYTES_MAX: Final = 2


class DirectoryChangedError(ClusterError):
    """The data directory is no longer the one that this process began with."""

    def __init__(self, directory: Path) -> None:
        super().__init__(
            f"{directory} was replaced while the node was starting, probably by a late mount. Its identity and data "
            "are untouched; start the node again."
        )


class IdentityDamagedError(ClusterError):
    """`node.json` does not have what a node has written."""

    def __init__(self, directory: Path, reason: str) -> None:
        super().__init__(f"{directory / FILE} is damaged ({reason}); restore this file from a copy.")
        self.fault: Final = f"{FILE} cannot be read ({reason})"


@dataclass(frozen=True, slots=True)
class _Version:
    """The file as it was once read or written, and the directory in which it was."""

    directory: os.stat_result
    data: bytes
    record: Record


class IdentityFile:
    """Reads and writes `node.json` in a node's data directory; all failures raise ClusterError.

    It replaces only the identity that it first found or has written, never that of a volume which was mounted since.
    """

    def __init__(self, directory: Path, disk: str | None = None) -> None:
        """Create the file if it is missing. A new directory gets the id `disk`, or that of a random seed."""
        self.directory: Final = directory
        self._lock: Final = threading.Lock()
        self._own = self._read()
        """The file as this process first found it or has last written it; None only until it is created."""
        record = self._create(disk) if self._own is None else self._own.record
        self.disk: Final = record.disk
        self.seed: Final = record.seed

    def _create(self, disk: str | None) -> Record:
        """Store a disk id: it must be durable before any peer learns it."""
        try:
            self.directory.mkdir(PRIVATE, parents=True, exist_ok=True)
            sync(self.directory.parent)
        except OSError as error:
            raise ClusterError(f"Cannot create {self.directory}: {error.strerror}.") from None
        seed = "" if disk else new_secret()
        self._write(created := record_of(New(), disk or disk_of(seed), seed))
        return created

    def state(self) -> DirectoryState:
        """Return the stored state."""
        found = self._read()
        state = New() if found is None else state_of(found.record)
        if state is None:
            raise IdentityDamagedError(self.directory, "no member has its disk id")
        return state

    def identity(self) -> Identity | None:
        """Return the stored identity, or None if the node belongs to no cluster yet."""
        return state.identity if isinstance(state := self.state(), InCluster) else None

    @property
    def has_begun(self) -> bool:
        """True if the node may have voted or acknowledged entries, so that its Raft log must exist."""
        return isinstance(state := self.state(), InCluster) and state.has_begun

    def enter(self, state: DirectoryState) -> None:
        """Store a state, and return once it is durable."""
        self._write(record_of(state, self.disk, self.seed))

    def save(self, identity: Identity, *, has_begun: bool = True) -> None:
        """Store an identity, and return once it is durable."""
        self.enter(InCluster(identity, has_begun))

    def check_unchanged(self, opened: int | None = None) -> None:
        """Raise DirectoryChangedError if the directory, or its descriptor `opened`, has another identity by now."""
        if _owner(self._read(opened)) != _owner(self._own):
            raise DirectoryChangedError(self.directory)

    def repair(self) -> bool:
        """Write the file anew if it is damaged, and then return True. Raises OSError."""
        with self._lock, opened_directory(self.directory) as opened:
            if self._own is None or not _is_damaged(opened, self._own):
                return False
            write_atomically_in(opened, Path(FILE), self._own.data)
            return True

    def _read(self, opened: int | None = None) -> _Version | None:
        path = self.directory / FILE
        try:
            with open(path if opened is None else FILE, "rb", opener=partial(os.open, dir_fd=opened)) as file:
                data = file.read()
            if fails_checksum(data):
                raise IdentityDamagedError(self.directory, "its checksum does not match")
            if has_newer_format(data):
                raise ClusterError(f"{path} was written by a newer release; start the node with that release.")
            directory = self.directory.stat() if opened is None else os.fstat(opened)
            return _Version(directory, data, decode_json(data, Record))
        except FileNotFoundError:
            return None
        except OSError as error:
            if error.errno == errno.EIO:
                raise IdentityDamagedError(self.directory, "the disk cannot read it") from None
            raise ClusterError(f"Cannot read {path}: {error.strerror}.") from None
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise IdentityDamagedError(self.directory, str(error)) from None

    def _write(self, record: Record) -> None:
        try:
            with self._lock, opened_directory(self.directory) as opened:
                if self._own is None or not _is_damaged(opened, self._own):
                    self.check_unchanged(opened)
                data = encode(record)
                if not _has_content(opened, data):  # as an earlier release wrote it
                    data = with_checksum(data)
                if _has_content(opened, data):  # so that a restart needs no disk space
                    full_sync(opened)
                else:
                    write_atomically_in(opened, Path(FILE), data)
                self._own = _Version(os.fstat(opened), data, record)
        except OSError as error:
            raise ClusterError(f"Cannot write {self.directory / FILE}: {error.strerror}.") from None


def _owner(version: _Version | None) -> tuple[str, str] | None:
    return None if version is None else (version.record.disk, version.record.cluster)


def _is_damaged(opened: int, own: _Version) -> bool:
    """Return True if the file in the original directory is unreadable or changed, but not into another identity."""
    if not os.path.samestat(os.fstat(opened), own.directory):
        return False
    try:
        with open(FILE, "rb", opener=partial(os.open, dir_fd=opened)) as file:
            drop_cached_pages(file.fileno())
            decode_json(found := file.read(), Record)
    except FileNotFoundError:
        return False
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        return True
    except msgspec.DecodeError, UnicodeDecodeError:
        return True
    is_flipped = len(found) == len(own.data) and 0 < sum(map(int.__ne__, found, own.data)) <= _FLIPPED_BYTES_MAX
    return is_flipped or fails_checksum(found)


def _has_content(opened: int, data: bytes) -> bool:
    try:
        with open(FILE, "rb", opener=partial(os.open, dir_fd=opened)) as file:
            return file.read() == data
    except OSError:
        return False
