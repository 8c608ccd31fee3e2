"""The cluster in which the campaign `incidents` causes one incident, and what its operator can see."""

import json
import ssl
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import redis

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.harness.faults import Faults
from tests.harness.links import RelayedLinks, relayed
from tests.harness.nodes import ROOT, Node, Nodes, free_ports, until
from tests.harness.runner import MissingError, require
from tests.server.certificates import Authority
from typed_raft.admin.status import ClusterStatus, status_of
from typed_raft.cli.status import status_text

Samples = Mapping[str, float]
"""The value of each series, in Prometheus' notation."""


class Scene:
    """Three running nodes. `leader` is the leader at the start, and `victim` and `witness` are the followers."""

    def __init__(self, nodes: Nodes, links: RelayedLinks, timeout_s: float, authority: Authority | None) -> None:
        self.nodes: Final = nodes
        self.links: Final = links
        self.faults: Final = Faults(nodes, links)
        self.timeout_s: Final = timeout_s
        """The nodes' election timeout."""
        self.authority: Final = authority
        self.ids: Final = {node: node.id() for node in nodes.all}
        self.leader: Final = nodes.leader()
        self.victim, self.witness = (node for node in nodes.all if node is not self.leader)
        self._logged = dict.fromkeys(nodes.all, 0)

    def between(self, one: Node, other: Node) -> list[tuple[int, int]]:
        """Return the directed links between two nodes, beginning with the one from `one`."""
        link = self.nodes.all.index(one), self.nodes.all.index(other)
        return [link, link[::-1]]

    def execute(self, *command: object) -> object:
        """Run a command through the witness; return None if it fails."""
        with suppress(redis.RedisError), self.witness.endpoint.connect() as client:
            return client.execute_command(*command)
        return None

    @contextmanager
    def spoiled(self, node: Node, suffix: str, seconds: float) -> Iterator[None]:
        """Apply a fault of `faulty_node`."""
        node.directory.with_suffix(suffix).write_text(str(seconds), "ascii")
        yield
        node.directory.with_suffix(suffix).write_text("0", "ascii")

    def resize_disk(self, node: Node, size: str) -> None:
        """Change the size of a node's own file system."""
        enter = ("nsenter", "--target", str(node.pid), "--user", "--mount", "--preserve-credentials")
        remount = ("mount", "--options-source", "disable", "-o", f"remount,size={size}", "tmpfs", str(node.directory))
        subprocess.run((*enter, *remount), check=True)

    def status(self) -> ClusterStatus | None:
        """Return the status through the witness; None if it cannot be queried."""
        endpoint = self.witness.endpoint
        with suppress(ClusterError):
            return status_of(HostPort(host=endpoint.host, port=endpoint.port), endpoint.admin_access)
        return None

    def status_text(self) -> str:
        """Return what `typed-raft status` prints."""
        return "" if (status := self.status()) is None else status_text(status)

    def is_healthy(self) -> bool:
        """Return True if `status` shows an available cluster that can lose a node, and nothing to attend to."""
        status = self.status()
        if status is None or status.health is None:
            return False
        return (
            status.serves
            and status.health.failure_tolerance == 1
            and not status.health.problems + tuple(status.clocks_ahead_ms)
        )

    def skip_log(self) -> None:
        """Leave what was logged so far out of `log`."""
        self._logged = {node: len(node.output) for node in self.nodes.all}

    def log(self) -> list[dict[str, Any]]:
        """Return the events that the nodes have logged."""
        lines = (line for node in self.nodes.all for line in node.output[self._logged.get(node, 0) :].splitlines())
        return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("}")]

    def scrape(self) -> Samples:
        """Return the samples that Prometheus would store now."""
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # a certificate may have expired
        samples = {}
        for node in self.ids:
            address = node.endpoint.options[node.endpoint.options.index("--metrics") + 1]
            labels, text = f'job="typed-raft",instance="{node.directory.name}"', ""
            url = f"{'https' if self.authority else 'http'}://{address}/metrics"
            with suppress(OSError), urllib.request.urlopen(url, timeout=3, context=context) as reply:
                text = reply.read().decode()
            samples[f"up{{{labels}}}"] = float(bool(text))
            for series, _, value in (line.rpartition(" ") for line in text.splitlines() if line.startswith("typed_")):
                name, _, own = series.removesuffix("}").partition("{")
                samples[f"{name}{{{labels},{own}}}"] = float(value)
        return samples


def fires(alert: str, before: Samples, after: Samples, directory: Path) -> bool:
    """Return True if a shipped alert fires once the metrics have changed from `before` to `after`, and stayed so."""
    series = [{"series": name, "values": f"{before.get(name, '_')} {value}x8"} for name, value in after.items()]
    question = {
        "expr": f'count(ALERTS{{alertname="{alert}",alertstate="firing"}}) > bool 0',
        "eval_time": "8m",
        "exp_samples": [{"labels": "{}", "value": 1}],
    }
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [question]}
    file = directory / "alerts_test.yml"
    file.write_text(json.dumps({"rule_files": [str(ROOT / "deploy" / "alerts.yml")], "tests": [test]}), "utf-8")
    done = subprocess.run(("promtool", "test", "rules", str(file)), capture_output=True, text=True, check=False)
    if done.returncode and "got: nil" not in done.stdout + done.stderr:
        raise RuntimeError(f"promtool failed: {done.stdout}{done.stderr}")
    return not done.returncode


def _own_disk(directory: Path) -> tuple[str, ...]:
    """Return a command prefix that mounts a file system on `directory`, for that process only."""
    require("unshare", "nsenter")
    directory.mkdir()
    prefix = ("unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=2g tmpfs "$0" && exec "$@"', str(directory))
    if subprocess.run((*prefix, "true"), capture_output=True, check=False).returncode:
        raise MissingError("the permission to create mount namespaces")
    return prefix


@contextmanager
def healthy_cluster(
    directory: Path, timeout_ms: int, options: Sequence[str] = (), *, has_tls: bool = False, has_own_disks: bool = False
) -> Iterator[Scene]:
    """Run a new cluster in `directory`, and yield it once it is healthy."""
    directory.mkdir()
    authority = Authority() if has_tls else None
    with ExitStack() as stack:
        links = stack.enter_context(relayed())
        endpoints = []
        for number, (endpoint, port) in enumerate(zip(links.endpoints, free_ports(3), strict=True), 1):
            own = replace(endpoint, options=(*endpoint.options, "--metrics", f"127.0.0.1:{port}"))
            if authority is not None:
                files = authority.directory(directory / f"node{number}.tls", names=("localhost",))
                access = {"ssl": True, "ssl_ca_certs": str(files / "authority.pem")}
                more = ("--metrics", f"127.0.0.1:{port}", "--tls", str(files))
                own = replace(own, host="localhost", address="", options=more, access=access)
            endpoints.append(replace(own, inside=_own_disk(directory / f"node{number}") if has_own_disks else ()))
        nodes = Nodes(directory, endpoints, ("--log-format", "json", "--election-timeout", str(timeout_ms), *options))
        for node in nodes.all:
            node.program = (sys.executable, "-m", "tests.campaigns.support.faulty_node")
        stack.enter_context(nodes)
        nodes.elections.end()
        scene = Scene(nodes, links, timeout_ms / 1000, authority)
        until(scene.is_healthy, "the new cluster is not healthy")
        time.sleep(3 * scene.timeout_s + 2)  # until the nodes have logged the end of any problem of their start
        scene.skip_log()
        yield scene
