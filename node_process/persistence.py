"""The state that `node.py` keeps across restarts if it has a data directory: Raft's storage and the Lamport clock."""

import sys
import time
from collections.abc import Sequence
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Final

from actors.machine_state import require_fit
from actors.machines.errors import MachineError
from actors.machines.machine import Machine
from actors.ports import Storage
from actors.runtime.logical_clock import LogicalClock
from actors.snapshots.records import piece_name
from actors.storage import MemoryStorage
from messages.consensus import Restored, RestoredChunk
from node_process.options import Options
from storage import DamageError

_DIGEST: Final = piece_name(0)


def open_storage(options: Options) -> tuple[Storage, tuple[RestoredChunk | Restored, ...]]:
    """Open the storage: in memory, or in the data directory with the state restored from it. Raises StorageError."""
    if options.data is None:
        return MemoryStorage(), ()
    from storage import SqliteStorage  # noqa: PLC0415  # a replica in memory starts faster without it

    open_database = partial(SqliteStorage.open, options.data, me=options.me, cluster=options.peers, preloads=True)
    try:
        storage = open_database()
    except DamageError as damage:
        from storage.maintenance.offline_repair import repair_stopped  # noqa: PLC0415  # other starts need none of this

        repair_stopped(options.data, me=options.me, cluster=options.peers)
        sys.stderr.write(f"{options.data / options.me} was damaged, and is repaired: {damage.fault}.\n")
        storage = open_database()
    return storage, tuple(storage.restored())


def machine_for(options: Options, restored: Sequence[RestoredChunk | Restored]) -> Machine | None:
    """Return the user's machine as it has written the `restored` data, or None for the key-value map.

    Raises MachineError, also if the log is for other code. A replica that noticed that only when it applies the entries
    could become the leader first, and add a write of its own: no code could then apply the whole log.
    """
    logs = (enumerate(part.entries, part.first) for part in restored if isinstance(part, Restored))
    writes = [(index, entry.write) for log in logs for index, entry in log if entry.write is not None]
    records = (record for part in restored if isinstance(part, RestoredChunk) for record in part.chunk.records)
    of_snapshot = (content for name, content in records if name == _DIGEST)
    of_log = (write.expected for _, write in writes if write.operation == "command")
    machine = options.load_machine(next(chain(of_snapshot, of_log), ""))
    try:
        for index, write in writes:
            require_fit(machine, write, index)
    except MachineError as error:
        raise MachineError(f"{Path(options.data or '', options.me)} cannot be used: {error}.") from None
    if machine is not None and machine.omission:
        sys.stderr.write(f"{machine.omission}.\n")
    return machine


def create_clock(options: Options) -> LogicalClock:
    """Create the Lamport clock: at 0 or, with a data directory, above any value from before the restart."""
    if options.data is None:
        return LogicalClock()
    from storage import ClockBound  # noqa: PLC0415  # as above

    bound = ClockBound(options.data / options.me)
    return LogicalClock(max(time.time_ns() // 1000, bound.value), bound.reserve)
