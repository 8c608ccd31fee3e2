"""Three nodes with TLS and users under an ordinary application's load, without faults.

Restricted users run a job queue, a contended lock, expiring sessions and a watcher, at about 150 requests a second.
Prometheus scrapes all nodes. The run has six periods, each with one backup: every ten minutes by default.

The exit code is 1 after an election, an error reply, a failed scrape or backup, or a wrong result, or if a node's
memory, threads, open files or disk usage grew between the medians of the fourth and the sixth period; otherwise 0.
The log and the change feed's history fill during the first minutes, so runs under 15 minutes report growth.
Requires Linux and `prometheus`.
"""

import secrets
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from redis.maint_notifications import MaintNotificationsConfig

from benchmarks.support import prometheus
from benchmarks.support.application import USERS, Application
from benchmarks.support.background import Background
from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.nodes import ROOT, Endpoint, Node, NodeGroup, free_ports, until
from benchmarks.support.resource_usage import Usage, growth
from server.net.tls import CREDENTIALS_DIR

PERIODS: Final = 6
SAMPLES_PER_PERIOD: Final = 60
SCRAPE_S: Final = 5
SESSION_TTL_S: Final = 60

NO_PROBE: Final = MaintNotificationsConfig(enabled=False)
"""By default redis-py probes each connection for a Redis Enterprise command, and ignores the error that it gets."""


class SecureCluster(NodeGroup):
    """Three nodes on loopback with metrics: the first starts with `--secure`, and the others join by invitation."""

    def __init__(self, directory: Path) -> None:
        ports = free_ports(6)
        self.metrics: Final = [f"127.0.0.1:{port}" for port in ports[3:]]
        self._access: Final[dict[str, Any]] = {}
        self.all = [
            Node(directory / f"node{number}", Endpoint(port=port, access=self._access), None, ("--metrics", metrics))
            for number, port, metrics in zip((1, 2, 3), ports[:3], self.metrics, strict=True)
        ]
        self._files: Final = self.all[0].directory / CREDENTIALS_DIR
        self.authority: Final = str(self._files / "authority.pem")
        self.options: Final = {"ssl": True, "ssl_ca_certs": self.authority, "maint_notifications_config": NO_PROBE}

    def _begin(self) -> None:
        first, *others = self.all
        first.start("--secure")
        until((self._files / "node.pem").exists, "there is no certificate")
        self._access.update(self.options, password=(self._files / "password").read_text("ascii").strip())
        first.wait_until_serving()
        for node in others:
            node.start("--invitation", self.run("invite", first.name).split()[-1])
            node.wait_until_serving()
        until(lambda: self.run("members", first.name).count(" voter ") == len(others), "not all nodes are voters")

    def run(self, *arguments: str) -> str:
        """Run `typed-raft` as the default user, and return its output; raises RuntimeError if it fails."""
        command = (sys.executable, "-m", "typed_raft", *arguments, "--tls", str(self._files))
        done = subprocess.run(command, cwd=ROOT, check=False, capture_output=True, text=True)  # noqa: S603
        if done.returncode:
            raise RuntimeError(f"`typed-raft {arguments[0]}` failed: {done.stderr}")
        return done.stdout

    def prepare(self, password: str) -> None:
        """Create the users and the job queue."""
        with self.all[0].endpoint.connect() as client:
            for user, rules in {**USERS, "prometheus": "+info"}.items():
                client.execute_command("ACL", "SETUSER", user, "on", f">{password}", *rules.split())
            client.xgroup_create("jobs", "workers", id=0, mkstream=True)

    def counters(self) -> dict[str, int]:
        """Return each node's term and its number of error replies of each kind."""
        found = {}
        for node in self.all:
            with node.endpoint.connect() as client:
                found[f"{node.directory.name} term"] = int(client.info("raft")["term"])
                for name, fields in client.info("errorstats").items():
                    found[f"{node.directory.name} {name}"] = fields["count"]
        return found


def measure_period(cluster: SecureCluster, number: int, period_s: float, backup: Path) -> list[Usage]:
    """Take a backup and sample the nodes for one period; print and return each node's median usage."""
    began, samples = time.monotonic(), []
    cluster.run("backup", cluster.all[number % len(cluster.all)].name, str(backup))
    backup.unlink()
    for sample in range(1, SAMPLES_PER_PERIOD + 1):
        time.sleep(max(0.0, began + period_s * sample / SAMPLES_PER_PERIOD - time.monotonic()))
        samples.append([Usage.of(node) for node in cluster.all])
    medians = [Usage.median(of_node) for of_node in zip(*samples, strict=True)]
    for node, usage in zip(cluster.all, medians, strict=True):
        print(f"{number:>6}  {node.directory.name}", *(f"{value:>10.1f}" for value in usage), flush=True)
    return medians


def run(cluster: SecureCluster, directory: Path, seconds: float) -> Iterator[str]:
    """Run the application, print the figures, and yield the violations."""
    password = secrets.token_hex(32)
    cluster.prepare(password)
    ttl_s = max(1, min(SESSION_TTL_S, int(seconds / PERIODS)))
    application = Application([node.name for node in cluster.all], cluster.options, password, ttl_s)
    job = {
        "scheme": "https",
        "tls_config": {"ca_file": cluster.authority},
        "basic_auth": {"username": "prometheus", "password": password},
    }
    with prometheus.Prometheus(directory / "prometheus", cluster.metrics, every=f"{SCRAPE_S}s", job=job) as scraper:
        before = cluster.counters()
        print("period  node ", *(f"{name:>10}" for name in Usage._fields))
        with Background(application.tasks):
            periods = [
                measure_period(cluster, number, seconds / PERIODS, directory / "backup")
                for number in range(1, PERIODS + 1)
            ]
        scrapes = [up for of_node in scraper.samples(f"up[{int(2 * seconds)}s]").values() for up in of_node]
    print(*application.report(), f"{'scrapes':<22}{len(scrapes):>9,}", sep="\n")
    yield from application.violations()
    for name, value in cluster.counters().items():
        if value != before.get(name, 0):
            yield f"{name} went from {before.get(name, 0)} to {value}"
    if not scrapes or not all(scrapes):
        yield f"{scrapes.count(0)} of {len(scrapes)} scrapes failed"
    for node, first, last in zip(cluster.all, periods[PERIODS // 2], periods[-1], strict=True):
        yield from (f"{node.directory.name}: {message}" for message in growth(first, last))


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("steady-load", __doc__)
    parser.add_argument("--minutes", type=float, default=60, metavar="N", help="duration, at least 1 (default: 60)")
    options = parser.parse_args()
    if not options.minutes >= 1:
        parser.error("--minutes must be at least 1")
    if not prometheus.is_installed():
        parser.error("`prometheus` is not on the PATH; Debian has it in the package of that name")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, SecureCluster(Path(directory)) as cluster:
        cluster.elections.end()  # `run` reports every election, even if the machine stalled
        found = list(run(cluster, Path(directory), 60 * options.minutes))
    print("\n".join(found) or "No election, no error reply, and no growth in the second half.")
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
