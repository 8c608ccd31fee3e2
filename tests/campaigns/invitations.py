"""End-to-end test of invitations, certificate renewal and the rejection of a removed node, on three machines.

The machines are network namespaces on a bridge. The first node starts with `--secure`, and the others with the commands
that `typed-raft invite` prints. redis-py clients count, read and write meanwhile.

No acknowledged write may be lost while certificates are renewed, and the nodes must reconnect after the original
certificates have expired. A removed node must be rejected, and so must a new node that uses its copy of the CA key.
`tcpdump` captures the bridge: it must see no secret, but must see a plaintext marker.

Requires `tcpdump`.
"""

import contextlib
import shlex
import shutil
import socket
import ssl
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any, Final

from protocol.net.address import HostPort
from protocol.net.tls import CREDENTIALS_DIR
from server.security.credentials import Credentials
from storage.files.markers import REMOVED
from tests.campaigns.support.packet_capture import PacketCapture
from tests.harness.checked_clients import PAUSE_S, CheckedClients
from tests.harness.namespaces import BRIDGE, NAMES, PORT, Machines, address_of, machines
from tests.harness.nodes import READY_TIMEOUT_S, Endpoint, Node, Nodes, run_command, until
from tests.harness.runner import Parser, require

IN_NAMESPACES: Final = True
REPLIES: Final = 200
"""The number of successful requests to wait for after the last step."""

SLOW_PAUSE_S: Final = 0.1
"""Maximum pause between requests while waiting for certificates to expire, in seconds; more load adds nothing there."""

EXIT_TIMEOUT_S: Final = 120.0
"""Maximum wait for a node to exit, in seconds; generous because start-up is slow on a busy machine."""

PLAINTEXT_MARKER: Final = "can-anybody-read-this"


def add_options(parser: Parser) -> None:
    parser.number("--lifetime", 60, "certificate lifetime in seconds")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("tcpdump")
    with machines(directory, NAMES) as links:
        yield from _Scenario(directory, links, options.lifetime).run()


class _Scenario:
    """The steps of the test. A step that fails raises RuntimeError or TimeoutError."""

    def __init__(self, directory: Path, links: Machines, lifetime_s: int) -> None:
        self._directory: Final = directory
        self._lifetime_s: Final = lifetime_s
        self._lifetime_option: Final = ("--certificate-lifetime", f"{lifetime_s}s")
        self._access: Final[dict[str, Any]] = {}
        self._secrets: Final[list[str]] = []
        first, *others = (
            Endpoint(host=address_of(number), port=PORT, inside=each.inside, access=self._access)
            for number, each in enumerate(links.endpoints)
        )
        options = ("--names", first.host, "--secure", *self._lifetime_option)
        self._cluster: Final = Nodes(directory, [replace(first, address=f"{NAMES[0]}:{PORT}", options=options)])
        self._others: Final = others
        self._nodes: Final = self._cluster.all

    def run(self) -> Iterator[str]:
        """Run the scenario, and yield its failures."""
        with self._cluster:
            self._cluster.elections.end()
            try:
                with ExitStack() as asking:
                    clients = self._run_steps(asking)
            except (RuntimeError, TimeoutError) as error:
                yield "\n".join((str(error), *(f"{node.name}: {node.output}" for node in self._nodes)))
            else:
                yield from (violation for each in clients for violation in each.violations())

    def _run_steps(self, asking: ExitStack) -> tuple[CheckedClients, ...]:
        """Run all steps and return the clients.

        Each step has its own packet capture, because a capture must know at its start which secrets to search for.
        """
        one, two, three = self._nodes[0], *(self._cluster.add(endpoint=each) for each in self._others)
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
        print(f"{name}: {time.monotonic() - began:.1f} s", flush=True)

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
        files = self._cluster.credentials
        key = (files / "authority.key").read_text("ascii").splitlines()[1:-1]
        return (files / "password").read_text("ascii").strip(), *key

    def _join(self, by: Node, node: Node) -> None:
        """Run the printed join command, changing only the directory, and check that its secret is neither visible nor
        reusable.
        """
        line = run_command("invite", by.name, "--tls", self._cluster.credentials)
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
        stranger = Node(self._directory / "stranger", endpoint)
        shutil.rmtree(stranger.directory, ignore_errors=True)
        stranger.log_file.unlink(missing_ok=True)  # an earlier stranger has logged the same sentence
        try:
            stranger.start(*options)
            if stranger.wait(EXIT_TIMEOUT_S) != 2 or sentence not in stranger.output:
                raise RuntimeError(f"Expected exit code 2 and {sentence!r}. Output: {stranger.output}")
        finally:
            stranger.close()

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
        three.stop()
        three.run()  # with the default lifetime: once removed, it cannot renew the certificate that it needs to be told
        three.wait_until_serving()

    def _remove(self) -> None:
        one, _, three = self._nodes
        shutil.copytree(three.directory / CREDENTIALS_DIR, self._directory / "stolen")
        self._cluster.remove(three, by=one)
        (three.directory / "0003" / REMOVED).unlink()  # so that the others must reject it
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
