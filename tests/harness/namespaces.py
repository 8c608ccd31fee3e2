"""Simulated machines: network namespaces on a bridge, with the host names and certificates of `docs/cluster.md`.

Everything is nested in the namespaces of one process, which `run_in_namespaces` starts. However that process exits, the
kernel removes the namespaces and all processes in them.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from tests.harness.links import Link, Links, LinkState
from tests.harness.nodes import ROOT, Endpoint

NAMES: Final = ("db1", "db2", "db3")


def address_of(number: int) -> str:
    """Return the IP address of a machine (counted from 0), as in `docs/cluster.md`."""
    return f"10.0.0.{number + 1}"


PORT: Final = 7001
BRIDGE: Final = "bridge"
CLIENTS: Final = "10.0.0.254"

UNUSED_MAC: Final = "02:00:00:00:00:01"
"""An Ethernet address that no machine has, so packets sent to it are silently dropped."""


def _unshare() -> tuple[str, ...]:
    """Return the `unshare` prefix for a command that may create networks, and whose children die with it."""
    as_root = () if os.getuid() == 0 else ("--user", "--map-root-user")
    return "unshare", *as_root, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"


def namespaces_available() -> bool:
    """Return true if the system allows this user to create network namespaces."""
    if shutil.which("unshare") is None:
        return False
    return subprocess.run((*_unshare(), "true"), check=False, stderr=subprocess.DEVNULL).returncode == 0


def run_in_namespaces(module: str, arguments: Sequence[str]) -> int:
    """Run a module in private namespaces, and return its exit code once all its processes are gone."""
    command = (*_unshare(), sys.executable, "-m", module, *arguments)
    with subprocess.Popen(command, start_new_session=True) as process:
        try:
            return process.wait()
        finally:
            _end(process)


def _end(process: subprocess.Popen[bytes]) -> None:
    """Kill the init process of the PID namespace. That ends all other processes there, and then `unshare`."""
    if sys.platform == "linux" and process.poll() is None:
        children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text("ascii").split()
        with suppress(ProcessLookupError):
            os.kill(int(children[0]) if children else process.pid, signal.SIGKILL)
        process.wait()


def _run(*command: str) -> None:
    subprocess.run(command, check=True)


def create_certificates(directory: Path, names: Sequence[str] = NAMES) -> Path:
    """Create a CA and each node's certificate by running the commands given in `docs/cluster.md`."""
    text = (ROOT / "docs" / "cluster.md").read_text("utf-8")
    found = re.search(r"^```sh\n(openssl req -x509.*?)^```", text, re.DOTALL | re.MULTILINE)
    assert found is not None, "docs/cluster.md has no openssl commands"
    directory.mkdir()
    listed = " ".join(f"{name}:{address_of(number)}" for number, name in enumerate(names))
    commands = re.sub(r"db1:\S+ db2:\S+ db3:[^\s;]+", listed, found[1])
    if listed not in commands:
        raise AssertionError("the openssl commands in docs/cluster.md do not list the hosts")
    subprocess.run(("sh", "-e"), input=commands, text=True, cwd=directory, check=True, stderr=subprocess.DEVNULL)
    return directory


class Machines(Links):
    """The machines and the links between them. A cut link drops all packets, including those of open connections."""

    def __init__(self, certificates: Path, processes: Sequence[int], names: Sequence[str] = NAMES) -> None:
        super().__init__(len(names))
        self._inside: Final = tuple(("nsenter", f"--net=/proc/{process}/ns/net") for process in processes)
        self.password: Final = (certificates / "password").read_text("ascii").strip()
        self.endpoints: Final = tuple(
            Endpoint(
                host=name,
                port=PORT,
                inside=inside,
                options=("--tls", str(certificates / name), "--password-file", str(certificates / name / "password")),
                access={
                    "password": self.password,
                    "ssl": True,
                    "ssl_ca_certs": str(certificates / "authority.pem"),
                },
            )
            for name, inside in zip(names, self._inside, strict=True)
        )

    def set_state(self, link: Link, state: LinkState) -> None:
        """Cut a link by pointing the sender's ARP entry for the receiver at an unused address, or restore it."""
        sender, receiver = link
        neighbour = (address_of(receiver), "dev", "eth0")
        if state == "open":
            subprocess.run(  # it fails if the link was open
                (*self._inside[sender], "ip", "neigh", "delete", *neighbour), check=False, stderr=subprocess.DEVNULL
            )
        else:
            _run(*self._inside[sender], "ip", "neigh", "replace", *neighbour, "lladdr", UNUSED_MAC, "nud", "permanent")


@contextmanager
def _machine(address: str) -> Iterator[int]:
    """Create a network namespace attached to the bridge, and yield the id of the process that keeps it alive."""
    command = ("unshare", "--net", "sh", "-c", "echo; exec cat")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()  # wait until the namespace exists
        port, inside = f"port{address.rpartition('.')[2]}", ("nsenter", f"--net=/proc/{process.pid}/ns/net", "ip")
        _run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", str(process.pid))
        _run("ip", "link", "set", port, "master", BRIDGE, "up")
        _run(*inside, "link", "set", "lo", "up")
        _run(*inside, "address", "add", f"{address}/24", "dev", "eth0")
        _run(*inside, "link", "set", "eth0", "up")
        yield process.pid


@contextmanager
def machines(directory: Path, names: Sequence[str] = NAMES) -> Iterator[Machines]:
    """Create the bridge and one machine per name. Must be called from a process that `run_in_namespaces` started."""
    files, addresses = create_certificates(directory / "certificates", names), [*map(address_of, range(len(names)))]
    with ExitStack() as stack:
        _run("ip", "link", "set", "lo", "up")
        _run("ip", "link", "add", BRIDGE, "type", "bridge")
        _run("ip", "address", "add", f"{CLIENTS}/24", "dev", BRIDGE)
        _run("ip", "link", "set", BRIDGE, "up")
        processes = [stack.enter_context(_machine(address)) for address in addresses]
        hosts = directory / "hosts"
        lines = ("127.0.0.1 localhost", *map(" ".join, zip(addresses, names, strict=True)), "")
        hosts.write_text("\n".join(lines), "ascii")
        _run("mount", "--bind", str(hosts), "/etc/hosts")
        yield Machines(files, processes, names)
