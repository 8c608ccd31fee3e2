"""The order in which a tool tries the nodes of a cluster."""

import time
from collections.abc import Iterable, Iterator
from typing import Final

from server.net.address import HostPort


class Failover:
    """The addresses of a cluster: those that the user gave, followed by those of its members, once they are known.

    A tool stays with the `current` node until that fails, and then tries the next one.
    """

    def __init__(self, given: Iterable[HostPort]) -> None:
        self._given: Final = tuple(given)
        self._members: tuple[HostPort, ...] = ()
        self._preferred: HostPort | None = None
        self.current = self._given[0]

    @property
    def addresses(self) -> list[HostPort]:
        """All addresses, beginning with the current one."""
        known = list(dict.fromkeys((*self._given, *self._members)))
        at = known.index(self.current) if self.current in known else 0
        return list(dict.fromkeys((self.current, *known[at:], *known[:at])))

    def learn(self, members: Iterable[HostPort]) -> None:
        """Replace the addresses of the members. The given ones are always kept."""
        self._members = tuple(members)

    def prefer(self, address: HostPort) -> None:
        """Make `address` that of the next attempt, as when a node has named the leader."""
        self._preferred = address

    def attempts(self, pause_s: float) -> Iterator[HostPort]:
        """Yield the current address, and then the next one after each pause, without end."""
        while True:
            yield self.current
            self.current, self._preferred = self._preferred or [*self.addresses, self.current][1], None
            time.sleep(pause_s)
