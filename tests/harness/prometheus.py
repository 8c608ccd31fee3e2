"""A real Prometheus server that scrapes nodes, with a client for its query API."""

import json
import os
import shutil
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from tests.harness.nodes import free_ports, until
from typed_raft.launcher.process import NodeProcess

JOB: Final = "typed-raft"


def is_installed() -> bool:
    """Return true if `prometheus` (in Debian's package of that name) is on the PATH."""
    return shutil.which("prometheus") is not None


class Prometheus:
    """A Prometheus process that scrapes `targets` at the interval `every` until the end of the `with` block.

    `job` has further settings of the scrape job, such as TLS and a login.
    """

    def __init__(
        self, directory: Path, targets: Sequence[str], *, every: str = "1s", job: Mapping[str, object] | None = None
    ) -> None:
        self._directory: Final = directory
        (self._port,) = free_ports(1)
        directory.mkdir()
        config = {
            "global": {"scrape_interval": every, "scrape_timeout": every},
            "scrape_configs": [{"job_name": JOB, "static_configs": [{"targets": list(targets)}], **(job or {})}],
        }
        (directory / "prometheus.yml").write_text(json.dumps(config), encoding="utf-8")  # JSON is YAML
        self._process: Final = NodeProcess(directory / "data")

    def __enter__(self) -> Prometheus:
        """Start the server and wait until it accepts queries."""
        options = (
            f"--config.file={self._directory / 'prometheus.yml'}",
            f"--storage.tsdb.path={self._process.directory}",
            f"--web.listen-address=127.0.0.1:{self._port}",
        )
        self._process.spawn(("prometheus", *options), os.environ)
        try:
            until(self._responds, f"Prometheus is not responding; see {self._process.log_file}")
        except BaseException:
            self._process.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        """Kill the server."""
        self._process.close()

    def _responds(self) -> bool:
        with suppress(OSError):
            return bool(self.query("vector(1)"))
        return False

    def query(self, expression: str) -> dict[str, float]:
        """Evaluate an instant query and return its values by labels; raises OSError, or ValueError for an invalid
        query.
        """
        return {_name(each["metric"]): float(each["value"][1]) for each in self._query(expression)}

    def samples(self, expression: str) -> dict[str, list[float]]:
        """Evaluate a range selector such as `up[10m]` and return each series' samples in order; raises like `query`."""
        return {
            _name(each["metric"]): [float(value) for _, value in each["values"]] for each in self._query(expression)
        }

    def _query(self, expression: str) -> list[dict[str, Any]]:
        question = urllib.parse.urlencode({"query": expression})
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self._port}/api/v1/query?{question}") as answer:
                said: dict[str, Any] = json.load(answer)
        except urllib.error.HTTPError as error:
            with error:
                if error.code >= HTTPStatus.INTERNAL_SERVER_ERROR:
                    raise ConnectionError("Prometheus is still starting") from None
                raise ValueError(f"{expression}: {error.read().decode()}") from None
        found: list[dict[str, Any]] = said["data"]["result"]
        return found


def _name(labels: dict[str, str]) -> str:
    return " ".join(value for name, value in sorted(labels.items()) if name not in {"__name__", "job"})
