"""Fault test on three machines with TLS, which also checks that their traffic is encrypted.

The machines are network namespaces on a bridge, with the certificates and the command of `docs/cluster.md`. The faults
are those of `cluster-kills`, except that a cut link drops all packets.

Meanwhile `tcpdump` captures the bridge and must not see any key, value or password. As a control, it must see them when
the same clients use nodes without TLS on loopback. Finally, a node that restarts with a certificate from another CA
must be rejected, and both sides must log the reason.

The exit code is 0 if all of that holds, otherwise 1. Requires `unshare`, `ip`, `openssl` and `tcpdump`; leaves nothing
behind.
"""

import argparse
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from tests.campaigns.support.fault_test import FaultTest, add_arguments, proxy_for
from tests.campaigns.support.packet_capture import PacketCapture
from tests.harness.checked_clients import CheckedClients
from tests.harness.command_line import benchmark_parser
from tests.harness.namespaces import BRIDGE, PORT, Machines, create_certificates, machines, run_in_namespaces
from tests.harness.nodes import READY_TIMEOUT_S, Endpoint, Node, Nodes, free_ports

REPLIES: Final = 300
"""The number of requests to capture in the control run without TLS."""

FOREIGN: Final = "its certificate was not issued by the CA in authority.pem"
REFUSED: Final = "the peer reports that this node's certificate was not issued by its CA"


def main(arguments: list[str]) -> int:
    """Re-execute this module inside new namespaces, run the test there, and return the exit code."""
    parser = benchmark_parser("cluster-machines", __doc__)
    add_arguments(parser, rounds=20)
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if options.inside is not None:
        return 0 if _run(options, options.inside) else 1
    try:
        with tempfile.TemporaryDirectory() as directory:
            return run_in_namespaces("tests.campaigns.cluster_machines", (*arguments, "--inside", directory))
    except KeyboardInterrupt:
        return 130


def _run(options: argparse.Namespace, directory: Path) -> bool:
    with machines(directory) as links, Nodes(directory, links.endpoints) as nodes, proxy_for(nodes) as proxy:
        nodes.elections.end()
        trial = FaultTest(options, nodes, links, proxy)
        words = (*trial.clients.words, links.password)
        with PacketCapture(BRIDGE, (PORT,), words) as listener:
            held = trial.run()
        wrong = [
            *(f"{word!r} was readable in the traffic between the machines." for word in sorted(listener.found)),
            *_check_plaintext_is_captured(directory, links),
            *_check_foreign_certificate(directory, nodes),
        ]
        print(f"{listener.bytes / 1e6:,.1f} MB captured between the machines.")
    print(
        "\n".join(wrong)
        or "The capture contains no key, value or password, and a certificate from another CA was rejected."
    )
    return held and not wrong


def _check_plaintext_is_captured(directory: Path, links: Machines) -> Iterator[str]:
    """Check that the packet capture sees keys, values and the password when nodes run without TLS.

    Yields a message for each one that it misses, since not seeing it with TLS would then prove nothing.
    """
    password = directory / "certificates" / "password"
    endpoints = [
        Endpoint(port=port, options=("--password-file", str(password)), access={"password": links.password})
        for port in free_ports(3)
    ]
    (directory / "clear").mkdir()
    with Nodes(directory / "clear", endpoints) as nodes:
        clients = CheckedClients(nodes.all)
        words = (*clients.words, links.password)
        with PacketCapture("lo", (endpoint.port for endpoint in endpoints), words) as listener, clients:
            clients.wait_for_replies(REPLIES)
    yield from (
        f"The control capture without TLS does not contain {word!r}." for word in words if word not in listener.found
    )


def _check_foreign_certificate(directory: Path, nodes: Nodes) -> Iterator[str]:
    """Restart a node with a certificate from another CA, and yield a message for each node that does not log the
    rejection.
    """
    node, *others = nodes.all
    files = directory / "certificates" / node.endpoint.host
    other = create_certificates(directory / "other")
    node.kill()
    own = shutil.copytree(files, directory / "own")
    shutil.copytree(other / node.endpoint.host, files, dirs_exist_ok=True)
    node.start()
    for each, sentence in ((node, FOREIGN), *((other, REFUSED) for other in others)):
        if not _logs(each, sentence):
            yield f"{each.name} did not log {sentence!r}. Its output: {each.output}"
    node.kill()
    shutil.copytree(own, files, dirs_exist_ok=True)
    node.start()
    node.wait_until_serving()


def _logs(node: Node, sentence: str) -> bool:
    until = time.monotonic() + READY_TIMEOUT_S
    while sentence not in node.output and time.monotonic() < until:
        time.sleep(0.1)
    return sentence in node.output


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
