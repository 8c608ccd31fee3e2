"""The set-up on which the procedures run: three nodes with TLS and a password, a proxy, a client and an archiver.

Usage, inside `run_in_namespaces`: python -m tests.procedures.site MODULE TEST DIRECTORY.
"""

import importlib
import json
import re
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from protocol.net.address import HostPort
from server.backup.format import BackupError
from tests.harness.counter import Counter
from tests.harness.manual import block, line
from tests.harness.namespaces import Machines, machines, namespaces_available, run_in_namespaces
from tests.harness.nodes import ROOT, Endpoint, until
from tests.procedures.machine import ARCHIVER, PROXY, TIMEOUT_S, Machine
from typed_raft.admin.node_client import Access
from typed_raft.admin.status import ClusterStatus
from typed_raft.admin.waiting import wait_until_healthy
from typed_raft.archive.catalog import open_catalog

ARCHIVE = "/var/lib/typed-raft-archive"
DEPLOY = "../deploy/README.md"
NAMES = ("db1", "db2", "db3", "db4")
PROGRAMS = ("bash", "ip", "nsenter", "openssl", "redis-cli")
CREDENTIALS = {"TYPED_RAFT_TLS": "/etc/typed-raft", "TYPED_RAFT_PASSWORD_FILE": "/etc/typed-raft/password"}


class Site:
    """The machines `db1` to `db3` for the nodes, the spare `db4`, and `app` for the proxy, client and archiver."""

    def __init__(self, directory: Path, network: Machines) -> None:
        self.app = Machine(directory / "app")
        self.machines = [Machine(directory / each.host, each.inside) for each in network.endpoints]
        self.db1, self.db2, self.db3, self.db4 = self.machines
        self.nodes = self.machines[:3]
        """The machines that must be the voters at the end."""
        self.certificates = directory / "certificates"
        self.password = network.password
        """The password with which the client and the checks log in."""
        self.archive = ARCHIVE

    def install_credentials(self, machine: Machine) -> None:
        """Give a machine its certificate from the site's own CA."""
        shutil.copytree(self.certificates / machine.name, machine.path("/etc/typed-raft"), dirs_exist_ok=True)
        machine.variables |= CREDENTIALS

    def install_node(self, machine: Machine) -> None:
        """Install and start the systemd unit."""
        shutil.copytree(self.certificates / machine.name, machine.home / machine.name)
        machine.run(block(DEPLOY, "useradd"))
        machine.run(block(DEPLOY, "db1/* deploy/node.toml").replace("db1/", f"{machine.name}/"))

    def invite(self, machine: Machine, options: str = "") -> None:
        """Add a node to a `--secure` cluster."""
        command = re.search(r"start data --invitation \S+", self.db1.run(line("cluster.md", "typed-raft invite")))[0]
        machine.run(f"typed-raft {command} --address {machine.address} {options}")
        self.db1.run(f"typed-raft status --wait {machine.address} --tls data/secure")

    def install_clients(self, credentials: Path) -> None:
        """Start the units of the proxy and the archiver, and the client."""
        self.password = (credentials / "password").read_text().strip()
        self.app.variables |= CREDENTIALS
        self.app.run(
            f"cp {credentials}/{{authority.pem,password}} .; install -Dt /etc/typed-raft authority.pem password"
        )
        self.wait()
        for part in "useradd", "enable --now typed-raft-proxy", "enable --now typed-raft-archive":
            self.app.run(block(DEPLOY, part))
        self.app.wait_for_log("serves clients", PROXY)
        self.client = Counter(self.proxy)
        self.client.check()
        self.wait_for_archive()

    def proxy(self) -> Endpoint:
        return Endpoint(port=6379, access={"password": self.password})

    @property
    def authority(self) -> Path:
        """The clients' CA file."""
        return self.app.path("/etc/typed-raft/authority.pem")

    def wait(self) -> ClusterStatus:
        """Do what `status --wait` does, and assert that `nodes` are the members."""

        def check_processes(_: str) -> None:
            assert [each.name for each in self.nodes if not each.is_running()] == [], "a node has exited"

        addresses = [HostPort.parse(each.address) for each in self.nodes]
        access = Access(password=self.password, authority=self.authority)
        progress = wait_until_healthy(addresses, access, TIMEOUT_S, check_processes)
        check_processes("")
        assert not progress.obstacles, progress.obstacles
        assert sorted(each.address for each in progress.status.nodes) == sorted(map(str, addresses))
        return progress.status

    def leader(self) -> Machine:
        status = self.wait()
        (address,) = (each.address for each in status.nodes if each.node == status.leader)
        return next(each for each in self.nodes if each.address == address)

    def wait_for_archive(self) -> None:
        """Wait until the archive has all writes so far, in one range."""
        index, archive = max(each.applied_index for each in self.wait().nodes), self.app.path(self.archive)

        def ranges():
            assert self.app.is_running(ARCHIVER), "the archiver has exited"
            with suppress(BackupError):
                found = list(open_catalog(str(archive)).ranges())
                return found if found and found[-1].last_index >= index else time.sleep(0.2)

        assert len(until(ranges, "the archive is behind", TIMEOUT_S)) == 1, "the archive has a gap"

    @contextmanager
    def new_cluster(self) -> Iterator[None]:
        """Pause the client during a restore or a recovery, and then give the archiver an empty directory."""
        with self.client.paused():
            self.wait_for_archive()
            yield
        self.wait()
        self.app.run(line(DEPLOY, f"systemctl stop {ARCHIVER}"))
        self.app.run(block(DEPLOY, f"{ARCHIVE}.old").replace(ARCHIVE, self.archive))
        self.wait_for_archive()  # a new archiver exits if it reaches no node

    def check_afterwards(self) -> None:
        """Kill the leader, and restart each node. The client must see no error, and the archive must lack nothing."""
        self.client.check()
        leader = self.leader()
        for node in sorted(self.nodes, key=lambda each: each is not leader):
            node.run(f"systemctl {'kill' if node is leader else 'stop'} typed-raft")
            self.client.check()
            node.run("systemctl start typed-raft")
            self.wait()
        with self.client.paused():
            self.wait_for_archive()
            self.app.run(f"typed-raft export {self.archive} counter.jsonl --format jsonl --match counter")
            exported = json.loads(self.app.path("counter.jsonl").read_text().splitlines()[-1])
            assert (exported["value"], self.client.errors) == (str(self.client.value), [])
            print(f"{self.client.value} writes, no error, and no gap in the archive.")


def systemd(site: Site) -> None:
    """Install the nodes from the files in `deploy/`."""
    for node in site.nodes:
        site.install_node(node)
    site.install_clients(site.certificates)


def own_ca(site: Site) -> None:
    """Start the nodes by hand, with `--tls` and `--password-file`."""
    for node in site.nodes:
        site.install_credentials(node)
        node.run(block("cluster.md", "--cluster db1").replace("--address db1", f"--address {node.name}"))
    site.install_clients(site.certificates)


def secure(site: Site) -> None:
    """Start the first node with `--secure`, and invite the others."""
    site.db1.run(block("cluster.md", "db1:7001 --secure"))
    site.db1.wait_for_log("became leader")
    for node in site.nodes[1:]:
        site.invite(node)
    for node in site.nodes:
        node.variables["TYPED_RAFT_TLS"] = "data/secure"
    site.install_clients(site.db1.path("data/secure"))


def procedure(install: Callable[[Site], None], *, checks_itself: bool = False):
    """Turn a function of a `Site` into a test, which runs between `install` and `check_afterwards`.

    With `checks_itself`, the function calls `check_afterwards`.
    """

    def decorate(steps: Callable[[Site], None]):
        def test(tmp_path, monkeypatch) -> None:
            if not (all(map(shutil.which, PROGRAMS)) and namespaces_available()):
                pytest.skip(f"needs {', '.join(PROGRAMS)}, and permission to create network namespaces")
            monkeypatch.chdir(ROOT)
            assert run_in_namespaces(__name__, (steps.__module__, steps.__name__, str(tmp_path))) == 0

        test.stages = (install, steps) if checks_itself else (install, steps, Site.check_afterwards)
        return pytest.mark.processes(test)

    return decorate


def main(module: str, test: str, directory: Path) -> None:
    with machines(directory, NAMES) as network:
        site = Site(directory, network)
        try:
            for stage in getattr(importlib.import_module(module), test).stages:
                stage(site)
        except Exception:
            for log in sorted(directory.glob("*/run/*.log")):
                print(f"--- {log}", *log.read_text().splitlines()[-6:], sep="\n")
            raise


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], Path(sys.argv[3]))
