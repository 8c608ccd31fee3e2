"""The state that `node.py` keeps across restarts if it has a data directory: Raft's storage and the Lamport clock."""

import sys
import time
from functools import partial

from actors.machine_state import require_fit
from actors.machines.errors import MachineError
from actors.ports import Storage
from actors.runtime.logical_clock import LogicalClock
from actors.storage import MemoryStorage
from messages.consensus import Restored, RestoredChunk
from node_process.options import Options
from storage import DamageError


def open_storage(options: Options) -> tuple[Storage, tuple[RestoredChunk | Restored, ...]]:
    """Open the storage: in memory, or in the data directory with the state restored from it.

    Raises StorageError, or MachineError if the log is for other code. A replica that noticed that only when it applies
    the entries could become the leader first, and add a write of its own: no code could then apply the whole log.
    """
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
    restored = tuple(storage.restored())
    try:
        for part in restored:
            for index, entry in enumerate(part.entries, part.first) if isinstance(part, Restored) else ():
                if entry.write is not None:
                    require_fit(options.machine, entry.write, index)
    except MachineError as error:
        storage.close()
        raise MachineError(f"{options.data / options.me} cannot be used: {error}.") from None
    return storage, restored


def create_clock(options: Options) -> LogicalClock:
    """Create the Lamport clock: at 0 or, with a data directory, above any value from before the restart."""
    if options.data is None:
        return LogicalClock()
    from storage import ClockBound  # noqa: PLC0415  # as above

    bound = ClockBound(options.data / options.me)
    return LogicalClock(max(time.time_ns() // 1000, bound.value), bound.reserve)
