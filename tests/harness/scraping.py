"""Client for a node's metrics and health endpoints."""

import urllib.error
import urllib.request
from collections.abc import Mapping
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

PREFIX: Final = "typed_raft_"
TIMEOUT_S: Final = 5.0


def http_get(address: str, path: str) -> tuple[int, str]:
    """Send an HTTP GET to a node's metrics address, and return the status code and the body; raises OSError."""
    try:
        with urllib.request.urlopen(f"http://{address}{path}", timeout=TIMEOUT_S) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()


class Scrape(dict[str, float]):
    """One scrape of all metrics. A key is the name without `typed_raft_`, followed by any label values: `keys 0`."""

    @classmethod
    def of(cls, address: str) -> Scrape:
        """Scrape `/metrics` at this address; raises OSError."""
        status, text = http_get(address, "/metrics")
        if status != 200:
            raise OSError(text)
        found = cls()
        for family in text_string_to_metric_families(text):
            for sample in family.samples:
                found[" ".join((sample.name.removeprefix(PREFIX), *sample.labels.values()))] = sample.value
        return found

    def since(self, before: Mapping[str, float]) -> Scrape:
        """Return the increase of each metric since the scrape `before`."""
        return Scrape({name: value - before.get(name, 0.0) for name, value in self.items()})
