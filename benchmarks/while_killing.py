"""Harness that runs any client command against a cluster whose nodes are being killed.

Three nodes run on loopback. In COMMAND, `{port}` is replaced by the port of a node that starts as a follower and is
never killed. The other two are killed alternately, one every 10 seconds, and restarted at once.

The exit code is that of COMMAND, or 1 if a node crashed.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
import threading
from contextlib import ExitStack
from itertools import cycle
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.nodes import Node, Nodes

EVERY_S: Final = 10.0


def kill_in_turns(nodes: list[Node], every_s: float, over: threading.Event) -> int:
    """Kill and restart the nodes in rotation until `over` is set, and return the number of kills."""
    kills = 0
    for node in cycle(nodes):
        if over.wait(every_s):
            break
        node.kill()
        node.start()
        kills += 1
    return kills


def main() -> int:
    """Start the cluster, run the command, and return the exit code."""
    parser = benchmark_parser("while-killing", __doc__)
    parser.add_argument("--every", type=float, default=EVERY_S, metavar="S", help="seconds between kills (default: 10)")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="client command; {port} is replaced by a node's port")
    options = parser.parse_args()
    if not options.command:
        parser.error("a command is missing")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    over = threading.Event()
    with ExitStack() as stack:
        nodes = stack.enter_context(Nodes(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
        leader = nodes.leader()
        steady, other = (node for node in nodes.all if node is not leader)
        command = [word.replace("{port}", str(steady.endpoint.port)) for word in options.command]
        killed: list[int] = []
        killer = threading.Thread(target=lambda: killed.append(kill_in_turns([leader, other], options.every, over)))
        killer.start()
        try:
            code = subprocess.run(command, check=False).returncode  # noqa: S603  # as the command line says
        finally:
            over.set()
            killer.join()
        failed = nodes.failed
    print(f"{sum(killed)} kills; exit code {code}.")
    for node in failed:
        print(f"Node {node.name} crashed. Its output:\n{node.output[-4000:]}")
    return 1 if failed else code


if __name__ == "__main__":
    sys.exit(main())
