"""The choice of a node, which all connections of one client or proxy share."""

import math
from collections.abc import Iterable
from typing import Final, TypeAlias

Address: TypeAlias = tuple[str, int]

AVOID_S: Final = 10.0
"""Seconds after its failure for which a node is tried last."""
SKIP_S: Final = 2.0
"""Seconds for which a silent node is not tried. Waiting for it again would outlast the others' election."""


def address_text(address: Address) -> str:
    """Return `host:port`, with an IPv6 host in brackets."""
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


class NodeList:
    """The addresses that the user gave, and those that nodes reported. All connections use `current` until it fails.

    Given addresses are preferred, because a reported one may be unreachable from here. Threads may share the list.
    """

    def __init__(self, given: Iterable[Address]) -> None:
        self._given: Final = tuple(dict.fromkeys(given))
        self.addresses = self._given
        self.current = self._given[0]
        self._failed_at: Final[dict[Address, float]] = {}
        self._silent_at: Final[dict[Address, float]] = {}
        self.has_no_sessions_until = -math.inf
        """The time before which no session is requested, because the cluster's data version had none."""

    def learn(self, reported: str) -> None:
        """Adopt the members' addresses, given as `host:port` and separated by spaces."""
        parts = (each.rpartition(":") for each in reported.split())
        found = ((host.strip("[]"), int(port)) for host, _, port in parts if port.isdecimal())
        self.addresses = tuple(dict.fromkeys((*self._given, *found)))

    def leave(self, address: Address, now: float) -> None:
        """Note the failure of a node, and move on if it is the current one."""
        self._failed_at[address] = now
        if address == self.current:
            self.current = self._ranked(now)[0]

    def note_silence(self, address: Address, now: float) -> None:
        """Note that a node seems to be frozen. Call `leave` next."""
        self._silent_at[address] = now

    def candidates(self, now: float) -> list[Address]:
        """Return the addresses in the order in which to try them."""
        return list(dict.fromkeys((self.current, *self._ranked(now))))

    def _ranked(self, now: float) -> list[Address]:
        def rank(address: Address) -> tuple[int, float]:
            failed_at = self._failed_at.get(address, -math.inf)
            return 2 if now < failed_at + AVOID_S else int(address not in self._given), failed_at

        others = [each for each in self.addresses if now >= self._silent_at.get(each, -math.inf) + SKIP_S]
        return sorted(others or self.addresses, key=rank)
