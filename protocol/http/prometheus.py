"""Export of the node's metrics in the Prometheus exposition formats."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from prometheus_client import CollectorRegistry, Metric, ProcessCollector
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, InfoMetricFamily
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from protocol.http.histogram import BOUNDS_S, Histogram
from protocol.http.metric import PREFIX, NodeMetric

_BOUNDS: Final = (*map(str, BOUNDS_S), "+Inf")


class Exposition:
    """Encodes the metrics from `take`, the standard process metrics, and a build info metric with the labels
    `build`.
    """

    def __init__(self, take: Callable[[], Iterable[NodeMetric]], build: Mapping[str, str]) -> None:
        self._registry: Final = CollectorRegistry(auto_describe=False)
        self._registry.register(_NodeCollector(take, build))
        ProcessCollector(registry=self._registry)

    def written(self, accept: str) -> tuple[bytes, str]:
        """Return the encoded metrics and their content type, as negotiated by `accept`. Errors of `take` propagate."""
        encode, kind = choose_encoder(accept)
        return encode(self._registry), kind


class _NodeCollector(Collector):
    def __init__(self, take: Callable[[], Iterable[NodeMetric]], build: Mapping[str, str]) -> None:
        self._take: Final = take
        self._build: Final = dict(build)

    def collect(self) -> Iterator[Metric]:
        """Yield the build info and the current value of every metric."""
        yield InfoMetricFamily(f"{PREFIX}build", "Version, cluster ID and node ID", self._build)
        yield from map(_family, self._take())


def _family(metric: NodeMetric) -> Metric:
    name, value = PREFIX + metric.name, metric.value
    if isinstance(value, Histogram):
        buckets = list(zip(_BOUNDS, value.cumulative_counts(), strict=True))
        return HistogramMetricFamily(name, metric.help, buckets=buckets, sum_value=value.total_s)
    family = CounterMetricFamily if metric.kind == "counter" else GaugeMetricFamily
    if not isinstance(value, Mapping):
        return family(name, metric.help, value=float(value))
    several = family(name, metric.help, labels=(metric.label,))
    for each, number in value.items():
        several.add_metric((each,), float(number))
    return several
