"""End-to-end test of invitations, certificate renewal and the rejection of a removed node, on three machines.

The machines are network namespaces on a bridge. The first node starts with `--secure`, and the others with the commands
that `typed-raft invite` prints. redis-py clients count, read and write meanwhile.

No acknowledged write may be lost while certificates are renewed, and the nodes must reconnect after the original
certificates have expired. A removed node must be rejected, and so must a new node that uses its copy of the CA key.
`tcpdump` captures the bridge: it must see no secret, but must see a plaintext marker.

The exit code is 0 if all of that holds, otherwise 1. Requires `unshare`, `ip`, `openssl` and `tcpdump`; leaves nothing
behind.
"""

import argparse
import contextlib
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any, Final

from server.net.address import HostPort
from server.net.tls import CREDENTIALS_DIR
from server.security.credentials import Credentials
from tests.campaigns.support.packet_capture import PacketCapture
from tests.harness.checked_clients import PAUSE_S, CheckedClients
from tests.harness.command_line import benchmark_parser
from tests.harness.namespaces import BRIDGE, NAMES, PORT, address_of, machines, run_in_namespaces
from tests.harness.nodes import READY_TIMEOUT_S, ROOT, Endpoint, Node, until
from typed_raft.admin.membership import request_change
from typed_raft.admin.node_client import Access

REPLIES: Final = 200
"""The number of successful requests to wait for after the last step."""

SLOW_PAUSE_S: Final = 0.1
"""Maximum pause between requests while waiting for certificates to expire, in seconds; more load adds nothing there."""

EXIT_TIMEOUT_S: Final = 120.0
"""Maximum wait for a node to exit, in seconds; generous because start-up is slow on a busy machine."""

PLAINTEXT_MARKER: Final = "can-anybody-read-this"


def main(arguments: list[str]) -> int:
    """Re-execute this module inside new namespaces, run the scenario there, and return the exit code."""
    parser = benchmark_parser("invitations", __doc__)
    parser.add_argument(
        "--lifetime", type=int, default=60, metavar="SECONDS", help="certificate lifetime (default: 60)"
    )
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    asked = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if asked.inside is not None:
        return 0 if _Scenario(asked.inside, asked.lifetime).run() else 1
    try:
        with tempfile.TemporaryDirectory() as directory:
            return run_in_namespaces("tests.campaigns.invitations", (*arguments, "--inside", directory))
    except KeyboardInterrupt:
        return 130


class _Scenario:
    """The steps of the test. A step that fails raises RuntimeError or TimeoutError."""

    def __init__(self, directory: Path, lifetime_s: int) -> None:
        self._directory: Final = directory
        self._lifetime_s: Final = lifetime_s
        self._lifetime_option: Final = ("--certificate-lifetime", f"{lifetime_s}s")
        self._access: Final[dict[str, Any]] = {"ssl": True}
        self._secrets: Final[list[str]] = []
        self._nodes: tuple[Node, ...] = ()

    def run(self) -> bool:
        """Run the scenario, print the results, and return true if it passed."""
        with machines(self._directory, NAMES) as links, ExitStack() as stack:
            self._nodes = tuple(
                Node(
                    self._directory / f"node{number + 1}",
                    Endpoint(host=address_of(number), port=PORT, inside=endpoint.inside, access=self._access),
                    None,
                )
                for number, endpoint in enumerate(links.endpoints)
            )
            for node in self._nodes:
                stack.callback(node.kill)
            try:
                with ExitStack() as asking:
                    clients = self._run_steps(asking)
            except (RuntimeError, TimeoutError) as error:
                print(error, *(f"{node.name}: {node.output}" for node in self._nodes), sep="\n")
                return False
            wrong = [complaint for each in clients for complaint in each.violations()]
            print("\n".join(wrong) or "No acknowledged write was lost, and no secret was captured.")
            return not wrong

    def _run_steps(self, asking: ExitStack) -> tuple[CheckedClients, ...]:
        """Run all steps and return the clients.

        Each step has its own packet capture, because a capture must know at its start which secrets to search for.
        """
        one, two, three = self._nodes
        self._step("the first node creates the CA", self._begin)
        self._secrets.extend(self._shared_secrets())
        clients = asking.enter_context(CheckedClients([one], each=2))
        self._secrets.extend(clients.words)
        self._step("the second joins", lambda: self._join(one, two))
        self._step("the third joins, invited by the second", lambda: self._join(two, three))
        others = asking.enter_context(CheckedClients([two], each=2, seed=2))
        self._step("certificates are renewed, and the old ones expire", lambda: self._renew(clients, others))
        self._step("the third is removed, and rejected", self._remove)
        self._step("a certificate issued with its copy of the CA key is rejected", self._forge)
        clients.wait_for_replies(REPLIES)
        others.wait_for_replies(REPLIES)
        return clients, others

    def _step(self, name: str, do: Callable[[], object]) -> None:
        began = time.monotonic()
        with self._capturing(*self._secrets):
            do()
        print(f"{name}: {time.monotonic() - began:.1f} s")
        sys.stdout.flush()

    @contextmanager
    def _capturing(self, *secrets: str) -> Iterator[None]:
        """Capture the bridge during the block, and raise RuntimeError if a secret appears.

        A plaintext marker is sent at the end: once it has been captured, so have all earlier packets.
        """
        with PacketCapture(BRIDGE, (PORT,), (*secrets, PLAINTEXT_MARKER)) as listener:
            yield
            with socket.create_connection((self._nodes[0].endpoint.host, PORT)) as stream:
                stream.sendall(f"{PLAINTEXT_MARKER}\r\n".encode())
                stream.recv(100)
            until(lambda: PLAINTEXT_MARKER in listener.found, "tcpdump has not captured the plaintext marker")
        if seen := listener.found - {PLAINTEXT_MARKER}:
            raise RuntimeError(f"Secrets were readable in the traffic between the machines: {seen}.")

    def _shared_secrets(self) -> tuple[str, ...]:
        """Return the cluster's shared secrets: the password and the lines of the CA key."""
        files = self._nodes[0].directory / CREDENTIALS_DIR
        key = (files / "authority.key").read_text("ascii").splitlines()[1:-1]
        return (files / "password").read_text("ascii").strip(), *key

    def _begin(self) -> None:
        one = self._nodes[0]
        address = ("--address", f"{NAMES[0]}:{PORT}", "--names", one.endpoint.host)
        one.run(*address, "--secure", *self._lifetime_option)
        files = one.directory / CREDENTIALS_DIR
        until((files / "node.pem").exists, "there is no certificate")
        self._access.update(password=(files / "password").read_text("ascii").strip())
        self._access.update(ssl_ca_certs=str(files / "authority.pem"))
        one.wait_until_serving()

    def _invite(self, by: Node) -> str:
        """Run `typed-raft invite` and return the join command that it prints."""
        files = str(self._nodes[0].directory / CREDENTIALS_DIR)
        command = (sys.executable, "-m", "typed_raft", "invite", by.name, "--tls", files)
        return subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout

    def _join(self, by: Node, node: Node) -> None:
        """Run the printed join command, changing only the directory, and check that its secret is neither visible nor
        reusable.
        """
        line = self._invite(by)
        program, verb, _, *options = shlex.split(line)
        if (program, verb) != ("typed-raft", "start"):
            raise RuntimeError(f"Not a `typed-raft start` command: {line}")
        secret = line.strip().rpartition("/")[2]
        with self._capturing(secret):
            node.run(*options, *self._lifetime_option)
            node.wait_until_serving()
        self._expect_rejection(("--invitation", options[-1]), "the invitation was already used by another node")

    def _expect_rejection(self, options: tuple[str, ...], sentence: str) -> None:
        """Start a fresh node on the last machine, and check that it exits with code 2 and logs `sentence`."""
        endpoint = Endpoint(host=address_of(2), port=PORT + 1, inside=self._nodes[2].endpoint.inside)
        stranger = Node(self._directory / "stranger", endpoint, None)
        shutil.rmtree(stranger.directory, ignore_errors=True)
        try:
            stranger.start(*options)
            if stranger.wait(EXIT_TIMEOUT_S) != 2 or sentence not in stranger.output:
                raise RuntimeError(f"Expected exit code 2 and {sentence!r}. Output: {stranger.output}")
        finally:
            stranger.kill()

    def _presented_certificates(self) -> frozenset[bytes]:
        """Return the certificates that the nodes present now, omitting those that a client does not trust."""
        context, found = ssl.create_default_context(cafile=self._access["ssl_ca_certs"]), set()
        for node in self._nodes:
            with (
                contextlib.suppress(ssl.SSLError),
                socket.create_connection((node.endpoint.host, PORT), READY_TIMEOUT_S) as stream,
                context.wrap_socket(stream, server_hostname=node.endpoint.host) as safe,
            ):
                found.add(safe.getpeercert(binary_form=True) or b"")
        return frozenset(found)

    def _renew(self, *clients: CheckedClients) -> None:
        """Wait until the original certificates have expired; then check that a restarted node reconnects to the
        others.
        """
        before, until_s = self._presented_certificates(), time.monotonic() + self._lifetime_s
        for each in clients:
            each.pause_s = SLOW_PAUSE_S
        while time.monotonic() < until_s:
            for each in clients:
                each.wait_for_replies(1)
        for each in clients:
            each.pause_s = PAUSE_S
        until(
            lambda: len(self._presented_certificates() - before) == len(self._nodes),
            "not all certificates were renewed",
        )
        three = self._nodes[2]
        three.signal(signal.SIGTERM)
        three.wait()
        three.run()  # with the default lifetime: once removed, it cannot renew the certificate that it needs to be told
        three.wait_until_serving()

    def _remove(self) -> None:
        one, _, three = self._nodes
        shutil.copytree(three.directory / CREDENTIALS_DIR, self._directory / "stolen")
        access = Access(password=self._access["password"], authority=Path(self._access["ssl_ca_certs"]))
        refusal = request_change("remove", "0003", HostPort.parse(one.name), access)
        if refusal is not None or three.wait(EXIT_TIMEOUT_S) != 0:
            raise RuntimeError(refusal or f"The removed node exited with an error: {three.output}")
        three.run()
        if (
            three.wait(EXIT_TIMEOUT_S) != 0
            or three.output.count("Node 0003 was removed from the cluster and is shutting down.") != 2
        ):
            raise RuntimeError(f"The removed node was not rejected: {three.output}")

    def _forge(self) -> None:
        """Issue a certificate with the removed node's copy of the CA key. `--tls` loads it, but the cluster must reject
        it, because its key belongs to no member.
        """
        stolen = self._directory / "stolen"
        for name in ("node.key", "node.pem"):
            (stolen / name).unlink()
        forged = Credentials(stolen, timedelta(days=1))
        forged.ensure_key()
        forged.renew(HostPort(host=address_of(2), port=PORT + 1))
        options = ("--join", self._nodes[0].name, "--tls", str(stolen), "--password-file", str(stolen / "password"))
        self._expect_rejection(options, "presented a key that belongs to no member")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
