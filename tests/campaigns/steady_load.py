"""Three nodes with TLS and users under an ordinary application's load, without faults.

Restricted users run a job queue, a contended lock, expiring sessions, a watcher, a replicated object and pub/sub, at
about 100 requests a second, some of them through the proxy. Prometheus scrapes all nodes, a console is open, and the
archiver follows the log. The run has six periods, each with one backup: every ten minutes by default. The archive keeps
half a period, and gets four base backups in each.

The exit code is 1 after an election, an error reply, a logged warning, a failed scrape, console request or backup, or a
wrong result, or if the archive is incomplete or older than its retention allows. It is also 1 if memory, threads, open
files or disk usage grew between the medians of the fourth and the sixth period, for a node with its object worker, the
proxy or the archiver. Otherwise it is 0.

The log and the change feed's history fill during the first minutes, so runs under 15 minutes report growth.
Requires Linux and `prometheus`.
"""

import os
import re
import secrets
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any, Final

from redis.maint_notifications import MaintNotificationsConfig

from server.net.tls import CREDENTIALS_DIR
from tests.campaigns.support.application import USERS, Application
from tests.campaigns.support.console_viewer import ConsoleViewer
from tests.campaigns.support.resource_usage import Usage, growth
from tests.harness import prometheus
from tests.harness.archiver import ArchiverProcess
from tests.harness.background import Background
from tests.harness.command_line import add_keep, benchmark_parser, working_directory
from tests.harness.nodes import ROOT, Endpoint, Node, NodeGroup, free_ports, until
from typed_raft.archive.catalog import Catalog, open_catalog
from typed_raft.testing.proxy import LocalProxy

PERIODS: Final = 6
SAMPLES_PER_PERIOD: Final = 60
SCRAPE_S: Final = 5
SESSION_TTL_S: Final = 60
OBJECTS: Final = ("--objects", "tests.harness.bank")

OPERATORS: Final = {"prometheus": "+info", "viewer": "+info +@read +slowlog|get %R~*"}
"""The ACL rules of the users that are not the application's."""

WARNING: Final = re.compile(r"^.*\b(?:WARNING|ERROR|CRITICAL|Traceback)\b.*$", re.MULTILINE)

NO_PROBE: Final = MaintNotificationsConfig(enabled=False)
"""By default redis-py probes each connection for a Redis Enterprise command, and ignores the error that it gets."""


class SecureCluster(NodeGroup):
    """Three nodes on loopback with metrics: the first starts with `--secure`, and the others join by invitation."""

    def __init__(self, directory: Path) -> None:
        ports = free_ports(6)
        self.metrics: Final = [f"127.0.0.1:{port}" for port in ports[3:]]
        self._access: Final[dict[str, Any]] = {}
        self.all = [
            Node(
                directory / f"node{number}",
                Endpoint(port=port, access=self._access),
                None,
                ("--metrics", metrics, *OBJECTS),
            )
            for number, port, metrics in zip((1, 2, 3), ports[:3], self.metrics, strict=True)
        ]
        self._files: Final = self.all[0].directory / CREDENTIALS_DIR
        self.authority: Final = str(self._files / "authority.pem")
        self.login: Final = ("--tls", str(self._files))
        """The options with which a subcommand connects as the default user."""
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
        command = (sys.executable, "-m", "typed_raft", *arguments, *self.login)
        done = subprocess.run(command, cwd=ROOT, check=False, capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(f"`typed-raft {arguments[0]}` failed: {done.stderr}")
        return done.stdout

    def prepare(self, password: str) -> None:
        """Create the users and the job queue."""
        with self.all[0].endpoint.connect() as client:
            for user, rules in (USERS | OPERATORS).items():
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


def measure_period(meters: Mapping[str, Callable[[], Usage]], number: int, end: float) -> dict[str, Usage]:
    """Sample the processes until the monotonic time `end`; print and return the median usage of each."""
    began, samples = time.monotonic(), []
    for sample in range(1, SAMPLES_PER_PERIOD + 1):
        time.sleep(max(0.0, began + (end - began) * sample / SAMPLES_PER_PERIOD - time.monotonic()))
        samples.append([measure() for measure in meters.values()])
    medians = dict(zip(meters, map(Usage.median, zip(*samples, strict=True)), strict=True))
    for name, usage in medians.items():
        print(f"{number:>6}  {name:<8}", *(f"{value:>10.1f}" for value in (*usage, os.getloadavg()[1])), flush=True)
    return medians


def archive_violations(catalog: Catalog, keep_s: int, base_every_s: int) -> Iterator[str]:
    """Yield a message if the archive has a gap, or covers less or more time than its retention allows.

    Files are deleted after twice `keep_s`, in steps of one base backup, and only when the next one has been taken.
    """
    yield from (problem.text for problem in catalog.problems)
    spans_s = [(each.times[1] - each.times[0]) / 1000 for each in catalog.ranges() if each.times]
    longest_s = 2 * keep_s + 3 * base_every_s  # one more interval for the time that base backups take
    if len(spans_s) != 1:
        yield f"the archive has {len(spans_s)} ranges of time instead of one"
    elif not keep_s <= spans_s[0] <= longest_s:
        yield f"the archive covers {spans_s[0]:.0f} s instead of {keep_s} to {longest_s} s"


def run(cluster: SecureCluster, directory: Path, seconds: float) -> Iterator[str]:
    """Run the application, print the figures, and yield the violations."""
    password, period_s, addresses = secrets.token_hex(32), seconds / PERIODS, [node.name for node in cluster.all]
    cluster.prepare(password)
    job = {
        "scheme": "https",
        "tls_config": {"ca_file": cluster.authority},
        "basic_auth": {"username": "prometheus", "password": password},
    }
    keep_s, base_every_s = int(period_s / 2), int(period_s / 4)
    retention = ("--keep", f"{keep_s}s", "--base-every", f"{base_every_s}s")
    viewer = ConsoleViewer(cluster.metrics[1], cluster.authority, "viewer", password)
    with (
        prometheus.Prometheus(directory / "prometheus", cluster.metrics, every=f"{SCRAPE_S}s", job=job) as scraper,
        LocalProxy(addresses, cluster.login) as proxy,
        closing(ArchiverProcess(directory / "archive", addresses[-1], (*retention, *cluster.login))) as archiver,
    ):
        archiver.start()
        archiver.wait_until_complete(0)
        application = Application(addresses, proxy.address, cluster.options, password, min(SESSION_TTL_S, 2 * keep_s))
        meters = {node.directory.name: partial(Usage.of, node.pid, node.directory) for node in cluster.all}
        meters["proxy"] = partial(Usage.of, proxy.pid)
        meters["archiver"] = partial(Usage.of, archiver.pid, archiver.directory)
        logs = {node.directory.name: len(node.output) for node in cluster.all}
        before, began, periods = cluster.counters(), time.monotonic(), []
        print("period  process ", *(f"{name:>10}" for name in (*Usage._fields, "load")))
        with Background((*application.tasks, viewer.run)):
            for number in range(1, PERIODS + 1):
                # A node sends one backup at a time, and the last node sends those of the archiver.
                cluster.run("backup", addresses[number % 2], str(directory / "backup"))
                (directory / "backup").unlink()
                periods.append(measure_period(meters, number, began + number * period_s))
        scrapes = [up for of_node in scraper.samples(f"up[{int(2 * seconds)}s]").values() for up in of_node]
        archiver.wait_until_complete(int(1000 * time.time()))
        outputs = {node.directory.name: node.output[logs[node.directory.name] :] for node in cluster.all}
        outputs |= {"proxy": proxy.log, "archiver": archiver.output}
    print(*application.report(), sep="\n")
    print(f"{'scrapes':<26}{len(scrapes):>9,}\n{'console requests':<26}{viewer.requests:>9,}")
    yield from application.violations()
    yield from viewer.violations()
    yield from archive_violations(open_catalog(archiver.directory), keep_s, base_every_s)
    for name, output in outputs.items():
        yield from (f"{name} logged: {line}" for line in WARNING.findall(output))
    for name, value in cluster.counters().items():
        if value != before.get(name, 0):
            yield f"{name} went from {before.get(name, 0)} to {value}"
    if not scrapes or not all(scrapes):
        yield f"{scrapes.count(0)} of {len(scrapes)} scrapes failed"
    for name in meters:
        yield from (f"{name}: {message}" for message in growth(periods[PERIODS // 2][name], periods[-1][name]))


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("steady-load", __doc__)
    parser.add_argument("--minutes", type=float, default=60, metavar="N", help="duration, at least 1 (default: 60)")
    add_keep(parser)
    options = parser.parse_args()
    if not options.minutes >= 1:
        parser.error("--minutes must be at least 1")
    if not prometheus.is_installed():
        parser.error("`prometheus` is not on the PATH; Debian has it in the package of that name")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with working_directory(parser, options.keep) as directory, SecureCluster(directory) as cluster:
        cluster.elections.end()  # `run` reports every election, even if the machine stalled
        found = list(run(cluster, directory, 60 * options.minutes))
    print("\n".join(found) or "No election, no error, and no growth in the second half.")
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
