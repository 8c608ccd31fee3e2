"""Who waits for something to be under a key: each is served in the order of asking, as soon as it is there."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import count
from typing import Final, Generic, NamedTuple, TypeVar

from kvstore.execution.blocking import BlockedCommand
from kvstore.executor import BatchExecutor
from messages.call import Call

ClientId = TypeVar("ClientId")


class _Blocked(NamedTuple):
    """What somebody has asked for, and what is to be there before it is asked for again."""

    call: Call
    waits: BlockedCommand
    place: int


class BlockedClients(Generic[ClientId]):
    """Where somebody waits for a key, nothing of what is waited for is there: whatever brings it serves them at once.

    So nobody who asks later comes first, and what is given is in the same entry of the log as what has brought it.
    Where that has no room for all, the next entries begin with the others.
    """

    def __init__(self) -> None:
        self._waiting: Final[dict[ClientId, _Blocked]] = {}
        self._by_key: Final[dict[tuple[int, str], dict[ClientId, None]]] = {}
        self._places: Final = count()
        self._served: Final[dict[ClientId, _Blocked]] = {}
        """Since `begin`."""
        self._ready = deque[tuple[int, str]]()
        """Keys whose waiters are still to be served."""
        self._ready_before: tuple[tuple[int, str], ...] = ()

    def __len__(self) -> int:
        return len(self._waiting)

    def __contains__(self, client_id: ClientId) -> bool:
        return client_id in self._waiting

    @property
    def has_ready(self) -> bool:
        """Whether the last batch had no room for all who could be served."""
        return bool(self._ready)

    def add(self, client_id: ClientId, call: Call, waits: BlockedCommand) -> None:
        """Somebody has found nothing, and waits from now on."""
        self._enter(client_id, _Blocked(call, waits, next(self._places)))

    def _enter(self, client_id: ClientId, waiting: _Blocked) -> None:
        self._waiting[client_id] = waiting
        for key in waiting.waits.keys:
            self._by_key.setdefault((waiting.call.db, key), {})[client_id] = None

    def begin(self) -> None:
        """Another batch is worked out: who was served so far stays so."""
        self._ready_before = tuple(self._ready)
        self._served.clear()

    def roll_back(self) -> None:
        """Nothing has come of that batch: those whom it has served wait again, each at his old place."""
        self._ready = deque(self._ready_before)
        self._by_key.clear()
        for client_id, waiting in sorted((self._waiting | self._served).items(), key=lambda each: each[1].place):
            self._enter(client_id, waiting)
        self._served.clear()

    def leave(self, client_id: ClientId) -> Call | None:
        """Somebody waits no longer; what he has asked for, if he did wait."""
        found = self._waiting.pop(client_id, None)
        if found is None:
            return None
        for key in found.waits.keys:
            place = found.call.db, key
            if place in self._by_key:
                self._by_key[place].pop(client_id, None)
                if not self._by_key[place]:
                    del self._by_key[place]
        return found.call

    def serve(
        self,
        batch: BatchExecutor,
        is_reachable: Callable[[ClientId], bool] = lambda _: True,
        has_capacity: Callable[[], bool] = lambda: True,
    ) -> Iterator[tuple[ClientId, str]]:
        """Give those who wait what the last call has brought, and say what each is answered.

        What is given to one may bring something for another. Who is not heard is passed over, and keeps waiting.
        """
        ready = self._ready
        if self._waiting:
            ready.extend(batch.ready())
        while ready:
            db, key = ready.popleft()
            type_ = batch.type_of(db, key)
            for client_id in tuple(self._by_key.get((db, key), ())):
                call, waits, _ = waiting = self._waiting[client_id]
                if type_ is None:
                    break
                if waits.type != type_ or not is_reachable(client_id):
                    continue
                if not has_capacity():
                    ready.appendleft((db, key))
                    return
                answer = batch.execute(replace(call, arguments=waits.on(key)))
                self._served[client_id] = waiting
                self.leave(client_id)
                yield client_id, answer
                ready.extend(place for place in batch.ready() if place != (db, key))
                type_ = batch.type_of(db, key)
