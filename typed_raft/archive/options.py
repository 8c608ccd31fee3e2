"""An archiver's options, and the clocks of its machine."""

import time
from collections.abc import Callable
from dataclasses import dataclass

from protocol.net.address import HostPort
from typed_raft.admin.node_client import Access
from typed_raft.archive.store import FileStore


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiveOptions:
    """The options of `typed-raft archive`. The clocks return seconds."""

    store: FileStore
    addresses: tuple[HostPort, ...]
    access: Access
    keep_s: int
    base_every_s: int
    interval_s: int = 1
    monotonic: Callable[[], float] = time.monotonic
    wall_clock: Callable[[], float] = time.time
