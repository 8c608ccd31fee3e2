"""Figures of a node, read as Prometheus reads them."""

import urllib.error
import urllib.request
from collections.abc import Mapping
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

PREFIX: Final = "typed_raft_"
TIMEOUT_S: Final = 5.0


def http_get(address: str, path: str) -> tuple[int, str]:
    """What a node says at `path` of the address of its figures, and the status; raises OSError."""
    try:
        with urllib.request.urlopen(f"http://{address}{path}", timeout=TIMEOUT_S) as answer:  # our own
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()


class Scrape(dict[str, float]):
    """All figures at one instant, by name; where there are labels, the values stand behind it: `keys 0`."""

    @classmethod
    def of(cls, address: str) -> "Scrape":
        """Ask now; raises OSError."""
        status, text = http_get(address, "/metrics")
        if status != 200:
            raise OSError(text)
        found = cls()
        for family in text_string_to_metric_families(text):
            for sample in family.samples:
                found[" ".join((sample.name.removeprefix(PREFIX), *sample.labels.values()))] = sample.value
        return found

    def since(self, before: Mapping[str, float]) -> "Scrape":
        """By how much each of them has grown."""
        return Scrape({name: value - before.get(name, 0.0) for name, value in self.items()})
