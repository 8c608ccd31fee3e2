"""Three nodes with TLS and users under an ordinary application's load, without faults.

Restricted users run a job queue, a contended lock, expiring sessions, pub/sub, replicated objects with timers, and
watchers of keys and of a query, at about 100 requests a second, some of them through the proxy. Prometheus scrapes all
nodes, a console is open, and the archiver writes to a bucket on loopback. The run has six periods, each with one
backup: every ten minutes by default. The archive keeps half a period, and gets four base backups in each.

The run fails after an election, an error reply, a logged warning, a failed scrape, console request or backup, or a
wrong result. Each timer must run once and not early, and the watcher must see that within 4 s. The archive must be
intact, never a minute behind, and not older than its retention allows. A node that is restored from it must have the
application's final state. The run also fails if memory, threads, open files or disk usage grew between the medians of
the fourth and the sixth period, for a node with its object worker, the proxy, or the archiver with its bucket.

The log and the change feed's history fill during the first minutes, so runs under 15 minutes report growth.
Requires Linux, `prometheus`, and SeaweedFS, whose program `weed` is on the PATH or named by the variable `WEED`.
"""

import math
import os
import re
import secrets
import signal
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest
import redis
from redis.maint_notifications import MaintNotificationsConfig

from tests.campaigns.support.application import USERS, Application
from tests.campaigns.support.console_viewer import ConsoleViewer
from tests.harness import prometheus
from tests.harness.archiver import ArchiverProcess
from tests.harness.background import Background
from tests.harness.nodes import (
    Endpoint,
    Node,
    Nodes,
    endpoints_with_metrics,
    free_ports,
    run_command,
    until,
)
from tests.harness.proxy import Proxy
from tests.harness.resource_usage import Usage, growth
from tests.harness.runner import MissingError, Parser, require
from tests.harness.s3_server import BUCKET, WEED, S3Server, use_endpoint
from typed_raft.archive.catalog import Catalog, open_catalog
from typed_raft.archive.locations import store_at
from typed_raft.archive.store import FileStore

PERIODS: Final = 6
SAMPLES_PER_PERIOD: Final = 60
SCRAPE_S: Final = 5
SESSION_TTL_S: Final = 60
OBJECTS: Final = ("--objects", "tests.harness.bank,tests.campaigns.support.reminders")
ARCHIVE: Final = f"s3://{BUCKET}/archive"
ARCHIVE_AGE_MAX_S: Final = 60
"""The age at which the alert of `deploy/alerts.yml` fires."""

OPERATORS: Final = {"prometheus": "+info", "viewer": "+info +@read +slowlog|get %R~*"}
"""The ACL rules of the users that are not the application's."""

WARNING: Final = re.compile(r"^.*\b(?:WARNING|ERROR|CRITICAL|Traceback)\b.*$", re.MULTILINE)

NO_PROBE: Final = MaintNotificationsConfig(enabled=False)
"""By default redis-py probes each connection for a Redis Enterprise command, and ignores the error that it gets."""


@contextmanager
def secure_cluster(directory: Path, *options: str) -> Iterator[Nodes]:
    """Run three nodes with metrics: the first starts with `--secure`, and the others join by invitation."""
    access: dict[str, Any] = {"maint_notifications_config": NO_PROBE}
    first, *others = (replace(each, access=access) for each in endpoints_with_metrics())
    with Nodes(directory, [replace(first, options=(*first.options, "--secure"))], (*OBJECTS, *options)) as nodes:
        nodes.elections.end()  # `check` reports every election, even if the machine stalled
        for endpoint in others:
            invitation = run_command("invite", first.advertised, "--tls", nodes.credentials).split()[-1]
            (node := nodes.add(endpoint=endpoint)).start("--invitation", invitation)
            node.wait_until_serving()
        until(lambda: list(nodes.standing(nodes.all[0]).values()) == ["voter"] * 3, "not all nodes are voters")
        yield nodes


def prepare(node: Node, password: str) -> None:
    """Create the users and the job queue."""
    with node.endpoint.connect() as client:
        for user, rules in (USERS | OPERATORS).items():
            client.execute_command("ACL", "SETUSER", user, "on", f">{password}", *rules.split())
        client.xgroup_create("jobs", "workers", id=0, mkstream=True)


def counters(nodes: Nodes) -> dict[str, int]:
    """Return each node's term and its number of error replies of each kind."""
    found = {}
    for node in nodes.all:
        found[f"{node.directory.name} term"] = int(node.info()["term"])
        found |= {f"{node.directory.name} {name}": each["count"] for name, each in node.info("errorstats").items()}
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


def archiver_usage(archiver: ArchiverProcess, bucket: FileStore) -> Usage:
    """Return the resources of the archiver, with the size of its files as its data."""
    return Usage.of(archiver.pid)._replace(data_mb=sum(each.size for each in bucket.files()) / 1e6)


def restore_violations(application: Application, directory: Path, password: str, default: str) -> Iterator[str]:
    """Verify the archive, start a node from its end, and yield each difference from the application's final state."""
    directory.mkdir()
    try:
        run_command("verify", ARCHIVE)
        run_command("restore", ARCHIVE, directory / "node1")
    except RuntimeError as error:
        yield str(error)
        return
    with Nodes(directory, [Endpoint(port=free_ports(1)[0], access={"password": default})], OBJECTS) as restored:

        def connect(user: str) -> redis.Redis:
            return replace(restored.all[0].endpoint, access={"username": user, "password": password}).connect()

        yield from (f"after a restore, {each}" for each in application.state_violations(connect))


def check(nodes: Nodes, directory: Path, seconds: float) -> Iterator[str]:
    """Run the application, print the figures, and yield the violations."""
    password, period_s, addresses = secrets.token_hex(32), seconds / PERIODS, nodes.addresses
    access, login = nodes.all[0].endpoint.access, ("--tls", str(nodes.credentials))
    metrics = [node.endpoint.options[1] for node in nodes.all]
    prepare(nodes.all[0], password)
    job = {
        "scheme": "https",
        "tls_config": {"ca_file": access["ssl_ca_certs"]},
        "basic_auth": {"username": "prometheus", "password": password},
    }
    keep_s, base_every_s = int(period_s / 2), int(period_s / 4)
    retention = ("--keep", f"{keep_s}s", "--base-every", f"{base_every_s}s")
    viewer = ConsoleViewer(metrics[1], access["ssl_ca_certs"], "viewer", password)
    with (
        prometheus.Prometheus(directory / "prometheus", metrics, every=f"{SCRAPE_S}s", job=job) as scraper,
        Proxy(nodes) as proxy,
        closing(ArchiverProcess(directory / "archive", addresses[-1], (*retention, *login), url=ARCHIVE)) as archiver,
    ):
        archiver.start()
        archiver.wait_until_complete(0)
        application = Application(addresses, proxy.address, access, password, min(SESSION_TTL_S, 2 * keep_s))
        meters = {node.directory.name: partial(Usage.of, node.pid, node.directory) for node in nodes.all}
        meters["proxy"] = partial(Usage.of, proxy.pid)
        meters["archiver"] = partial(archiver_usage, archiver, store_at(ARCHIVE))
        logs = {node.directory.name: len(node.output) for node in nodes.all}
        before, began, periods = counters(nodes), time.monotonic(), []
        print("period  process ", *(f"{name:>10}" for name in (*Usage._fields, "load")))
        with Background((*application.tasks, viewer.run)):
            for number in range(1, PERIODS + 1):
                # A node sends one backup at a time, and the last node sends those of the archiver.
                try:
                    run_command("backup", addresses[number % 2], directory / "backup", *login)
                    (directory / "backup").unlink()
                except RuntimeError as error:
                    yield str(error)
                periods.append(measure_period(meters, number, began + number * period_s))
        scrapes = [up for of_node in scraper.samples(f"up[{int(2 * seconds)}s]").values() for up in of_node]
        ages_s = scraper.query(f"max(max_over_time(typed_raft_archive_age_seconds[{int(2 * seconds)}s]))")
        archiver.signal(signal.SIGTERM)  # it first stores all acknowledged writes
        if (code := archiver.wait()) != -signal.SIGTERM:
            yield f"the archiver exited with {code}"
        outputs = {node.directory.name: node.output[logs[node.directory.name] :] for node in nodes.all}
        outputs |= {"proxy": proxy.output, "archiver": archiver.output}
    print(*application.report(), sep="\n")
    print(f"{'scrapes':<26}{len(scrapes):>9,}\n{'console requests':<26}{viewer.requests:>9,}")
    age_s = max(ages_s.values(), default=math.inf)
    print(f"The archive was at most {age_s:.1f} s behind.")
    if age_s > ARCHIVE_AGE_MAX_S:
        yield f"the archive was {age_s:.0f} s behind"
    yield from application.violations()
    yield from viewer.violations()
    yield from archive_violations(open_catalog(ARCHIVE), keep_s, base_every_s)
    yield from (f"{name} logged: {line}" for name, output in outputs.items() for line in WARNING.findall(output))
    changed = {name: value for name, value in counters(nodes).items() if value != before.get(name, 0)}
    yield from (f"{name} went from {before.get(name, 0)} to {value}" for name, value in changed.items())
    if not scrapes or not all(scrapes):
        yield f"{scrapes.count(0)} of {len(scrapes)} scrapes failed"
    for name in meters:
        yield from (f"{name}: {message}" for message in growth(periods[PERIODS // 2][name], periods[-1][name]))
    yield from restore_violations(application, directory / "restored", password, access["password"])


def add_options(parser: Parser) -> None:
    parser.number("--minutes", 60.0, "duration")
    parser.number("--election-timeout", 500, "the nodes' election timeout in milliseconds")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("prometheus")
    if WEED is None:
        raise MissingError("weed")
    with closing(S3Server(directory / "s3")) as server, pytest.MonkeyPatch.context() as environment:
        use_endpoint(environment, server.port)
        server.start()
        with secure_cluster(directory, "--election-timeout", str(options.election_timeout)) as nodes:
            yield from check(nodes, directory, 60 * options.minutes)
