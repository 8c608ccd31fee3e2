"""A node's temporary space for a backup or an export. The data directory suffices if no other is writable.

A node needs no writable directory besides its own. For spooling and `SYNC`, it uses the temporary directory if that has
enough space. A start removes what a killed node has left there. The proxy, the archiver and the worker of replicated
objects need no temporary directory.
"""

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from util.presence import matching
from util.scratch import scratch_directory

_PREFIX: Final = ".typed-raft-scratch-"


@contextmanager
def node_scratch(directory: Path, owner: str, needed_bytes: int) -> Iterator[Path | None]:
    """Yield a new directory, and delete it afterwards; None if none can be created.

    The system's temporary directory is preferred if it has the space, because a full data disk would stop writes.
    Other nodes may share it, so the name includes the node's unique `owner`.
    """
    places, prefix = [*_shared_places(), directory], f"{_PREFIX}{owner}-"
    with ExitStack() as stack:
        created = None
        for place in sorted(places, key=lambda each: -min(_free_bytes(each), needed_bytes)):
            with suppress(OSError):
                temporary = tempfile.TemporaryDirectory(prefix=prefix, dir=place, ignore_cleanup_errors=True)
                created = Path(stack.enter_context(temporary))
                break
        yield created


def remove_leftovers(directory: Path, owner: str) -> None:
    """Delete the temporary space that a killed process of this node has left, in any place."""
    for place, prefix in ((directory, _PREFIX), *((each, f"{_PREFIX}{owner}-") for each in _shared_places())):
        with suppress(OSError):
            for each in matching(place, f"{prefix}*"):
                shutil.rmtree(each, ignore_errors=True)


def _shared_places() -> list[Path]:
    try:
        return [scratch_directory()]
    except OSError:
        return []


def _free_bytes(place: Path) -> int:
    try:
        return shutil.disk_usage(place).free
    except OSError:
        return 0
