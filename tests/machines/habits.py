"""A machine that uses class attributes, clocks and ValueError, in right and in wrong ways."""
# ruff: noqa: RUF012, DTZ005, DTZ011

import time
from collections import Counter
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from functools import cache
from ipaddress import ip_address
from threading import Lock
from time import monotonic
from typing import ClassVar

CLOCKS = {
    "time": time.time,
    "monotonic": monotonic,
    "now": lambda: datetime.now(UTC).timestamp(),
    "today": lambda: date.today().toordinal() * 86_400,
    "year": lambda: int(time.strftime("%Y")) * 86_400,
}
DURATIONS = []


@dataclass
class Host:
    aliases = []


@dataclass
class Hosts:
    hosts: dict[str, Host] = field(default_factory=dict)
    PORTS = {"http": 80}
    calls: ClassVar[Counter[str]] = Counter()
    total = 0
    known = {}
    guard = Lock()


@cache
def _checked(address):
    return str(ip_address(address))


@dataclass(frozen=True)
class Add:
    address: str

    def apply(self, hosts: Hosts) -> int:
        hosts.calls["add"] += 1
        Hosts.total += 1
        Hosts.last = self.address
        DURATIONS.append((time.perf_counter(), datetime.now()))
        if not self.address:
            raise ValueError("no address")
        if self.address not in hosts.known:
            hosts.known[self.address] = _checked(self.address)
        hosts.hosts[hosts.known[self.address]] = Host()
        return hosts.PORTS["http"]


@dataclass(frozen=True)
class Alias:
    def apply(self, _: Hosts) -> None:
        Host().aliases.append("lost")


@dataclass(frozen=True)
class HasAlias:
    def query(self, _: Hosts) -> bool:
        return bool(Host().aliases)


@dataclass(frozen=True)
class AddAliases:
    def apply(self, hosts: Hosts) -> None:
        hosts.hosts |= {alias: Host() for alias in Host.aliases}


@dataclass(frozen=True)
class Grow:
    def apply(self, hosts: Hosts) -> bool:
        Hosts.total += 1
        hosts.hosts[str(len(hosts.hosts))] = Host()
        return len(hosts.hosts) > 12 and bool(Host.aliases)


@dataclass(frozen=True)
class Lowest:
    def query(self, hosts: Hosts) -> str:
        return min(hosts.hosts)


@dataclass(frozen=True)
class Expire:
    clock: str
    deadline: float

    def apply(self, _: Hosts) -> bool:
        return CLOCKS[self.clock]() > self.deadline
