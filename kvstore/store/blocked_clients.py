"""Who waits for something to be under a key: each is served in the order of asking, as soon as it is there."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import count
from typing import Final, Generic, NamedTuple, TypeVar

from kvstore.execution.blocking import BlockedCommand
from kvstore.executor import BatchExecutor
from messages.call import Call

Who = TypeVar("Who")


class _Waiting(NamedTuple):
    """What somebody has asked for, and what is to be there before it is asked for again."""

    call: Call
    waits: BlockedCommand
    place: int


class Waiters(Generic[Who]):
    """Where somebody waits for a key, nothing of what is waited for is there: whatever brings it serves them at once.

    So nobody who asks later comes first, and what is given is in the same entry of the log as what has brought it.
    Where that has no room for all, the next entries begin with the others.
    """

    def __init__(self) -> None:
        self._waiting: Final[dict[Who, _Waiting]] = {}
        self._by_key: Final[dict[tuple[int, str], dict[Who, None]]] = {}
        self._places: Final = count()
        self._served: Final[dict[Who, _Waiting]] = {}
        """Since `begin`."""
        self._ready = deque[tuple[int, str]]()
        """Keys whose waiters are still to be served."""
        self._ready_before: tuple[tuple[int, str], ...] = ()

    def __len__(self) -> int:
        return len(self._waiting)

    def __contains__(self, who: Who) -> bool:
        return who in self._waiting

    @property
    def are_owed(self) -> bool:
        """Whether the last batch had no room for all who could be served."""
        return bool(self._ready)

    def add(self, who: Who, call: Call, waits: BlockedCommand) -> None:
        """Somebody has found nothing, and waits from now on."""
        self._enter(who, _Waiting(call, waits, next(self._places)))

    def _enter(self, who: Who, waiting: _Waiting) -> None:
        self._waiting[who] = waiting
        for key in waiting.waits.keys:
            self._by_key.setdefault((waiting.call.db, key), {})[who] = None

    def begin(self) -> None:
        """Another batch is worked out: who was served so far stays so."""
        self._ready_before = tuple(self._ready)
        self._served.clear()

    def take_back(self) -> None:
        """Nothing has come of that batch: those whom it has served wait again, each at his old place."""
        self._ready = deque(self._ready_before)
        self._by_key.clear()
        for who, waiting in sorted((self._waiting | self._served).items(), key=lambda each: each[1].place):
            self._enter(who, waiting)
        self._served.clear()

    def leave(self, who: Who) -> Call | None:
        """Somebody waits no longer; what he has asked for, if he did wait."""
        found = self._waiting.pop(who, None)
        if found is None:
            return None
        for key in found.waits.keys:
            place = found.call.db, key
            if place in self._by_key:
                self._by_key[place].pop(who, None)
                if not self._by_key[place]:
                    del self._by_key[place]
        return found.call

    def serve(
        self,
        batch: BatchExecutor,
        is_heard: Callable[[Who], bool] = lambda _: True,
        has_room: Callable[[], bool] = lambda: True,
    ) -> Iterator[tuple[Who, str]]:
        """Give those who wait what the last call has brought, and say what each is answered.

        What is given to one may bring something for another. Who is not heard is passed over, and keeps waiting.
        """
        ready = self._ready
        if self._waiting:
            ready.extend(batch.ready())
        while ready:
            db, key = ready.popleft()
            type_ = batch.type_of(db, key)
            for who in tuple(self._by_key.get((db, key), ())):
                call, waits, _ = waiting = self._waiting[who]
                if type_ is None:
                    break
                if waits.type != type_ or not is_heard(who):
                    continue
                if not has_room():
                    ready.appendleft((db, key))
                    return
                answer = batch.execute(replace(call, arguments=waits.on(key)))
                self._served[who] = waiting
                self.leave(who)
                yield who, answer
                ready.extend(place for place in batch.ready() if place != (db, key))
                type_ = batch.type_of(db, key)
