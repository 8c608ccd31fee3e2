"""Three machines with TLS, killed and cut off under load: is anything lost, and can anybody between them read along?

    python -m benchmarks.cluster_machines [--rounds N] [--seed N] [--minutes M] [--only WORDS] [--clients N]
                                          [--retries]

The machines are network namespaces on a bridge, the nodes run with the certificates and the command of
`docs/cluster.md`, and the trial is that of `benchmarks.cluster_kills`, but for the ways that are cut: those lose all
packets. Meanwhile `tcpdump` listens to the bridge, and must not see any key, value or password; it must see them when
the same clients ask nodes on loopback that were started without TLS. At last, a node that comes back with a certificate
of another authority must be refused, and both sides must say why.

It needs `unshare`, `ip`, `openssl` and `tcpdump`. All that it makes is gone when it ends. The exit code is 0 when all
of that held, else 1.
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

from benchmarks.support.checked_clients import CheckedClients
from benchmarks.support.fault_test import FaultTest, add_arguments
from benchmarks.support.namespaces import BRIDGE, PORT, Machines, create_certificates, machines, run_in_namespaces
from benchmarks.support.nodes import READY_TIMEOUT_S, Endpoint, Node, Nodes, free_ports
from benchmarks.support.packet_capture import PacketCapture

REPLIES: Final = 300
"""So many are listened to in clear."""

FOREIGN: Final = "its certificate is not from the authority of authority.pem"
REFUSED: Final = "it says that this node's certificate is not from its authority"


def main(arguments: list[str]) -> int:
    """Begin where networks may be made; then play, judge, and report."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.cluster_machines",
        description="Kill and cut off three machines with TLS under load, and listen to what they say.",
    )
    add_arguments(parser, rounds=20)
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if options.inside is not None:
        return 0 if _run(options, options.inside) else 1
    try:
        with tempfile.TemporaryDirectory() as directory:
            return run_in_namespaces("benchmarks.cluster_machines", (*arguments, "--inside", directory))
    except KeyboardInterrupt:
        return 130


def _run(options: argparse.Namespace, directory: Path) -> bool:
    with machines(directory) as links, Nodes(directory, links.endpoints) as nodes:
        nodes.elections.end()
        trial = FaultTest(options, nodes, links)
        words = (*trial.clients.words, links.password)
        with PacketCapture(BRIDGE, (PORT,), words) as listener:
            held = trial.run()
        wrong = [
            *(f"Between the machines, {word!r} could be read." for word in sorted(listener.found)),
            *_check_plaintext_is_captured(directory, links),
            *_check_foreign_certificate(directory, nodes),
        ]
        print(f"{listener.bytes / 1e6:,.1f} MB were listened to between the machines.")
    print("\n".join(wrong) or "Nothing of it could be read, and a node of another authority was refused.")
    return held and not wrong


def _check_plaintext_is_captured(directory: Path, links: Machines) -> Iterator[str]:
    """What is not seen where all is said in clear: then it proves nothing that it was not seen elsewhere."""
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
    yield from (f"In clear, {word!r} was not seen." for word in words if word not in listener.found)


def _check_foreign_certificate(directory: Path, nodes: Nodes) -> Iterator[str]:
    """A node comes back with a certificate of another authority."""
    node, *others = nodes.all
    files = directory / "certificates" / node.endpoint.host
    other = create_certificates(directory / "other")
    node.kill()
    own = shutil.copytree(files, directory / "own")
    shutil.copytree(other / node.endpoint.host, files, dirs_exist_ok=True)
    node.start()
    for each, sentence in ((node, FOREIGN), *((other, REFUSED) for other in others)):
        if not _logs(each, sentence):
            yield f"{each.name} does not say {sentence!r}, but: {each.output}"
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
