"""Fault test on three machines with TLS, which also checks that their traffic is encrypted.

The machines are network namespaces on a bridge, with the certificates and the command of `docs/cluster.md`. The faults
are those of `cluster-kills`, except that a cut link drops all packets.

Meanwhile `tcpdump` captures the bridge and must not see any key, value or password. As a control, it must see them when
the same clients use nodes without TLS on loopback. Finally, a node that restarts with a certificate from another CA
must be rejected, and both sides must log the reason.

Requires `tcpdump`.
"""

import shutil
from argparse import Namespace
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Final

from tests.campaigns.support.fault_test import FaultTest, add_arguments
from tests.campaigns.support.packet_capture import PacketCapture
from tests.harness.checked_clients import CheckedClients
from tests.harness.namespaces import BRIDGE, PORT, Machines, create_certificates, machines
from tests.harness.nodes import Endpoint, Node, Nodes, free_ports, until
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser, require

IN_NAMESPACES: Final = True
REPLIES: Final = 300
"""The number of requests to capture in the control run without TLS."""

FOREIGN: Final = "its certificate was not issued by the CA in authority.pem"
REFUSED: Final = "the peer reports that this node's certificate was not issued by its CA"


def add_options(parser: Parser) -> None:
    add_arguments(parser, rounds=20)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("tcpdump")
    with machines(directory) as links, Nodes(directory, links.endpoints) as nodes, Proxy(nodes) as proxy:
        nodes.elections.end()
        test = FaultTest(options, nodes, links, proxy)
        with PacketCapture(BRIDGE, (PORT,), (*test.clients.words, links.password)) as capture:
            yield from test.run()
        print(f"{capture.bytes / 1e6:,.1f} MB captured between the machines.")
        yield from (f"{word!r} was readable in the traffic between the machines." for word in sorted(capture.found))
        yield from _check_plaintext_is_captured(directory, links)
        yield from _check_foreign_certificate(directory, nodes)


def _check_plaintext_is_captured(directory: Path, links: Machines) -> Iterator[str]:
    """Check that the packet capture sees keys, values and the password when nodes run without TLS.

    Yields a message for each one that it misses, since not seeing it with TLS would then prove nothing.
    """
    password = directory / "certificates" / "password"
    endpoints = [
        Endpoint(port=port, options=("--password-file", str(password)), access={"password": links.password})
        for port in free_ports(3)
    ]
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
        try:
            until(partial(_has_logged, each, sentence), f"{each.name} did not log {sentence!r}")
        except TimeoutError as error:
            yield f"{error} Its output: {each.output}"
    node.kill()
    shutil.copytree(own, files, dirs_exist_ok=True)
    node.restart()


def _has_logged(node: Node, sentence: str) -> bool:
    return sentence in node.output
