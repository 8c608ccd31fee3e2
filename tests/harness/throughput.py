"""Types shared by the throughput measurements of typed-raft, etcd and the baselines."""

from dataclasses import dataclass
from typing import Literal, Protocol, TypeAlias

Kind: TypeAlias = Literal["SET", "GET"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Throughput:
    """Result of one load run: requests per second, and the median and 99th percentile of the latency."""

    per_s: float
    p50_ms: float
    p99_ms: float
    cpu_us: float = 0.0
    """CPU time of all nodes per request, in microseconds; 0 if it was not measured."""

    @property
    def text(self) -> str:
        """The result as a table cell: the rate, then the median and p99 latency."""
        return f"{self.per_s:,.0f}; {self.p50_ms:.2f}, {self.p99_ms:.1f} ms"


@dataclass(frozen=True, slots=True, kw_only=True)
class Load:
    """A workload of one command on several connections, each with `pipeline` requests in flight."""

    kind: Kind
    connections: int
    pipeline: int = 1

    @property
    def requests(self) -> int:
        """The total number of requests to send, chosen so that a run takes a few seconds."""
        return 3000 + 60 * self.connections * self.pipeline


class Store(Protocol):
    """A running server or cluster whose throughput can be measured."""

    @property
    def name(self) -> str:
        """The column heading in the result table."""

    def run_load(self, load: Load) -> Throughput | None:
        """Apply the load and return the result, or None if this store does not support such a load."""
