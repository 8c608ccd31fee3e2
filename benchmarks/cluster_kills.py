"""A real cluster under load, whose nodes are killed, stopped and cut off, again and again: is anything lost?

    python -m benchmarks.cluster_kills [--rounds N] [--seed N] [--minutes M] [--only WORDS] [--clients N]
                                       [--retries] [--nodes N]

Three nodes, or as many as one says, run on loopback, with a relay between them (`benchmarks.relay`). Clients of each
count on shared counters, and write and read shared registers; they ask nothing twice, or with `--retries` as often as
redis-py does by default. In a round, the leader or a follower is ended by SIGKILL, or by SIGTERM, and started again on
its directory; or it is stopped for some seconds, and goes on as if nothing had happened; or all three are killed at
once; or ways between nodes are cut, one or several, one way or both, so that connections close, or stay and pass
nothing. Afterwards, each counter must be what was acknowledged, or more by what nobody knows, and the registers'
history linearizable. No node may have ended by itself, and no client may have waited for more than 1.5 s where its node
ran and reached a majority. 40 rounds take some three minutes.

The exit code is 0 when all of that held, else 1.
"""

import argparse
import signal
import sys
import tempfile
from pathlib import Path

from benchmarks.support.fault_test import FaultTest, add_arguments
from benchmarks.support.links import relayed
from benchmarks.support.nodes import Nodes


def main() -> int:
    """Play the rounds, judge, and report."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.cluster_kills",
        description="Kill, stop and cut off the nodes of a real cluster under load, again and again.",
    )
    add_arguments(parser, rounds=40)
    parser.add_argument("--nodes", type=int, default=3, metavar="N", help="so large is the cluster (default: 3)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with (
        tempfile.TemporaryDirectory() as directory,
        relayed(options.nodes) as links,
        Nodes(Path(directory), links.endpoints) as nodes,
    ):
        nodes.elections.end()
        return 0 if FaultTest(options, nodes, links).run() else 1


if __name__ == "__main__":
    sys.exit(main())
