"""One metric of a node or a proxy."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

from messages.ids import NodeId
from protocol.http.histogram import Histogram

PREFIX: Final = "typed_raft_"
"""Prefix of all metric names in Prometheus; `INFO` omits it."""

Value: TypeAlias = float | Histogram | Mapping[str, float] | Mapping[NodeId, float]
"""A metric's value: a number, a histogram, or one number per label value."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeMetric:
    """One metric with its current value. A `counter` never decreases within a process; `label` names a
    mapping's keys.
    """

    name: str
    help: str
    value: Value
    kind: Literal["gauge", "counter"] = "gauge"
    label: str = ""

    @property
    def full_name(self) -> str:
        """The Prometheus name without `PREFIX`; counters end in `_total`."""
        return f"{self.name}_total" if self.kind == "counter" else self.name
