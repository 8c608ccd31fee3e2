"""The folder `DIR/damaged`, which keeps the files of a node that has replaced itself. Only the operator deletes it.

The old `node.json` is copied there, then the new one replaces it, and then the data is moved. So the directory has a
member's identity at every moment, and can never form a cluster. A start after a crash repeats or finishes the move.
"""

import tempfile
from pathlib import Path
from typing import Final

from messages.ids import NodeId
from server.peers.directory_state import encode_identity
from server.peers.identity import Identity
from server.peers.identity_file import FILE
from storage.errors import StorageError
from storage.files.atomic_file import write_atomically
from storage.files.bad_blocks import read_file
from storage.schema import make_directory, replicas_in, sync
from util.presence import exists, is_dir, matching
from util.systems import full_sync

DAMAGED: Final = "damaged"
_TRAIL: Final = "trail"
_NEEDED_BYTES: Final = 256_000
"""Disk space for the folder, both identities and an empty database."""


def damaged_copy_in(directory: Path) -> str:
    """Return the path of the old copy in a node's directory; empty if there is none."""
    try:
        has_data = any(map(is_dir, matching(directory / DAMAGED, "*")))
    except OSError:
        has_data = True  # what cannot be read may be one
    return str((directory / DAMAGED).absolute()) if has_data else ""


def check_writable(directory: Path) -> None:
    """Raise StorageError if `set_aside` would fail, as on a full disk. The directory's content stays the same."""
    try:
        with tempfile.TemporaryFile(dir=directory) as file:
            file.write(bytes(_NEEDED_BYTES))
            file.flush()
            full_sync(file.fileno())
    except OSError as error:
        raise _failure(directory, error) from None


def set_aside(directory: Path, successor: Identity) -> None:
    """Move a stopped node's files into the folder, and give the directory another identity. Raises StorageError."""
    try:
        make_directory(directory / DAMAGED)
        write_atomically(directory / DAMAGED / FILE, read_file(directory / FILE))
        write_atomically(directory / FILE, encode_identity(successor, has_begun=False))
    except OSError as error:
        raise _failure(directory, error) from None
    finish_setting_aside(directory, successor.node)


def finish_setting_aside(directory: Path, me: NodeId) -> None:
    """Move the files of the former member, unless node `me` has run already. Raises StorageError."""
    folder = directory / DAMAGED
    try:
        if not exists(folder / FILE) or exists(directory / me):
            return
        for path in (directory / _TRAIL, *replicas_in(directory)):
            if exists(path) and not exists(folder / path.name):
                path.rename(folder / path.name)
        sync(folder)
        sync(directory)
    except OSError as error:
        raise _failure(directory, error) from None


def _failure(directory: Path, error: OSError) -> StorageError:
    return StorageError(f"Cannot move the damaged files to {directory / DAMAGED}: {str(error.strerror).lower()}.")
