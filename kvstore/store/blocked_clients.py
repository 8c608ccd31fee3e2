"""Clients blocked in BLPOP and similar commands, served in arrival order as soon as their key has data.

The leader keeps the list of blocked clients. A timeout is a request to the leader too, so the leader alone decides
whether the element or the timeout came first. The leader likewise learns of a client that has left during a long
script, and `kvstore/execution/withdrawal.py` has the rules for that client's requests.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import count
from typing import Final, NamedTuple

from kvstore.execution.blocking import BlockedCommand
from kvstore.executor import BATCH_WORK, BatchExecutor
from kvstore.keyspace import records
from messages.kvstore.call import Call
from messages.snapshot import Change


class _Blocked(NamedTuple):
    """A blocked call, the keys and type that it waits for, and its position in the arrival order."""

    call: Call
    waits: BlockedCommand
    place: int


class BlockedClients[ClientId]:
    """The leader's queues of blocked clients, by key.

    A write that gives a key data serves the clients blocked on it immediately. So no later request can overtake them,
    and their pops are in the same log entry as that write. If the entry is full, the next entries start with the
    remaining clients.
    """

    def __init__(self) -> None:
        self._waiting: Final[dict[ClientId, _Blocked]] = {}
        self._by_key: Final[dict[tuple[int, str], dict[ClientId, None]]] = {}
        self._stream_reads: Final[set[ClientId]] = set()
        self._places: Final = count()
        self._served: Final[dict[ClientId, _Blocked]] = {}
        """The clients served in the current batch, kept for `roll_back`."""
        self.ready = deque[tuple[int, str]]()
        """Keys that have data and whose blocked clients are still to be served."""
        self._ready_before: tuple[tuple[int, str], ...] = ()

    def __len__(self) -> int:
        return len(self._waiting)

    def __contains__(self, client_id: ClientId) -> bool:
        return client_id in self._waiting

    def add(self, client_id: ClientId, call: Call, waits: BlockedCommand) -> None:
        """Block a client whose call has found no data."""
        self._enter(client_id, _Blocked(call, waits, next(self._places)))

    def _enter(self, client_id: ClientId, waiting: _Blocked) -> None:
        self._waiting[client_id] = waiting
        if waiting.waits.type == records.STREAM:
            self._stream_reads.add(client_id)
        for key in waiting.waits.keys:
            self._by_key.setdefault((waiting.call.db, key), {})[client_id] = None

    def begin(self) -> None:
        """Start a new batch; clients served in earlier batches can no longer be rolled back."""
        self._ready_before = tuple(self.ready)
        self._served.clear()

    def roll_back(self) -> None:
        """Undo the current batch: the clients that it served are blocked again, in their original order."""
        self.ready = deque(self._ready_before)
        self._by_key.clear()
        for client_id, waiting in sorted((self._waiting | self._served).items(), key=lambda each: each[1].place):
            self._enter(client_id, waiting)
        self._served.clear()

    def leave(self, client_id: ClientId) -> Call | None:
        """Remove a client from the queues, and return its call; None if it was not blocked."""
        found = self._waiting.pop(client_id, None)
        if found is None:
            return None
        self._stream_reads.discard(client_id)
        for key in found.waits.keys:
            place = found.call.db, key
            if place in self._by_key:
                self._by_key[place].pop(client_id, None)
                if not self._by_key[place]:
                    del self._by_key[place]
        return found.call

    def note_removals(self, changes: Iterable[Change]) -> None:
        """Have the next batch check the stream reads whose keys an entry removes, as by expiry or a flush."""
        for name, content in changes if self._stream_reads else ():
            if name.startswith(records.GENERATION):
                self.ready.extend(self._by_key)
            elif content is None and name.startswith(records.KEY):
                place = records.database_of(name), name.split("/", 2)[2]
                if place in self._by_key:
                    self.ready.append(place)

    def serve(
        self,
        batch: BatchExecutor,
        is_reachable: Callable[[ClientId], bool] = lambda _: True,
        has_capacity: Callable[[], bool] = lambda: True,
    ) -> Iterator[tuple[ClientId, str]]:
        """Serve the clients that the last call has unblocked, and yield each with its reply.

        Serving one client may unblock another. A client whose node is unreachable is skipped and stays blocked.
        """
        ready = self.ready
        if self._waiting:
            ready.extend(batch.ready(self._by_key))
        while ready:
            db, key = ready.popleft()
            type_ = batch.type_of(db, key)
            exhausted: set[str | int] = set()  # the consumer groups and XREAD positions that have nothing to read
            for client_id in tuple(self._by_key.get((db, key), ())):
                call, waits, _ = waiting = self._waiting[client_id]
                if type_ is None and not self._stream_reads:
                    break
                is_stream_read = client_id in self._stream_reads
                is_ready = _has_entries(batch, db, key, waits, exhausted) if is_stream_read else waits.type == type_
                if not is_ready or not is_reachable(client_id):
                    continue
                # One stream entry can go to any number of readers, and a command can have any number of keys.
                is_costly = is_stream_read or len(waits.keys) > 1
                if not has_capacity() or (is_costly and self._served and batch.work >= BATCH_WORK):
                    ready.appendleft((db, key))
                    return
                reply = batch.execute(replace(call, arguments=waits.arguments))
                self._served[client_id] = waiting
                self.leave(client_id)
                yield client_id, reply
                ready.extend(place for place in batch.ready(self._by_key) if place != (db, key))
                type_ = batch.type_of(db, key)


def _has_entries(batch: BatchExecutor, db: int, key: str, waits: BlockedCommand, exhausted: set[str | int]) -> bool:
    """Return True if a stream read would reply now. One lookup suffices for all idle consumers of a group."""
    position = waits.after[key] if waits.group is None else waits.group
    if position not in exhausted and not batch.is_ready(db, key, waits):
        exhausted.add(position)
    return position not in exhausted
