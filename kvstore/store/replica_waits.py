"""`WAIT` and `WAITAOF` requests that ask for more replicas than a majority implies."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Generic, TypeVar

from kvstore.commands.admin.replicas import reply_with, wanted_replicas

ClientId = TypeVar("ClientId")


@dataclass(slots=True)
class _Wait:
    """A request that waits for replicas of the log up to `index`, and the number that is known so far."""

    arguments: tuple[str, ...]
    index: int
    replicas: int


class ReplicaWaits(Generic[ClientId]):
    """The leader's blocked `WAIT` and `WAITAOF` requests.

    To a client, the cluster is one master. So if an entry is durable on n members, it has n - 1 replicas.
    """

    def __init__(self) -> None:
        self._waits: Final[dict[ClientId, _Wait]] = {}

    def __bool__(self) -> bool:
        return bool(self._waits)

    def add(self, client_id: ClientId, arguments: tuple[str, ...], index: int, replicas: int) -> None:
        """Block a request until enough replicas have the entry at `index`; the commit of it implies `replicas`."""
        self._waits[client_id] = _Wait(arguments, index, replicas)

    def update(self, durable_indexes: Sequence[int], last_applied: int) -> list[ClientId]:
        """Count the replicas anew from each member's durable index, and return the requests that have enough."""
        for wait in self._waits.values():
            if wait.index <= last_applied:
                wait.replicas = max(wait.replicas, sum(index >= wait.index for index in durable_indexes) - 1)
        return [each for each, wait in self._waits.items() if wait.replicas >= wanted_replicas(wait.arguments)]

    def reply(self, client_id: ClientId) -> str | None:
        """Return a request's reply with the replicas known so far; None if it is not one of these requests."""
        wait = self._waits.get(client_id)
        return None if wait is None else reply_with(wait.arguments, wait.replicas)

    def forget(self, client_id: ClientId) -> None:
        """Drop a request that has its final reply."""
        self._waits.pop(client_id, None)
