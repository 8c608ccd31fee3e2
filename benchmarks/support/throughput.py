"""What a store answers under load, whichever store it is."""

from dataclasses import dataclass
from typing import Literal, Protocol, TypeAlias

Kind: TypeAlias = Literal["SET", "GET"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Throughput:
    """So many a second, and how long half of them and all but a hundredth took at most."""

    per_s: float
    p50_ms: float
    p99_ms: float

    @property
    def text(self) -> str:
        """For people."""
        return f"{self.per_s:,.0f}; {self.p50_ms:.2f}, {self.p99_ms:.1f} ms"


@dataclass(frozen=True, slots=True, kw_only=True)
class Load:
    """What is asked for on so many connections; each has so many requests under way, sent together."""

    kind: Kind
    connections: int
    pipeline: int = 1

    @property
    def requests(self) -> int:
        """Some seconds' worth."""
        return 3000 + 60 * self.connections * self.pipeline


class Store(Protocol):
    """A running cluster."""

    @property
    def name(self) -> str:
        """What it is called."""

    def run_load(self, load: Load) -> Throughput | None:
        """Load it; None where that cannot be asked of it."""
