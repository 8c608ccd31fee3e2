"""Fault test of a real cluster under load: nodes are repeatedly killed, paused and partitioned.

The nodes run on loopback, connected through a relay (`typed_raft.testing`). Clients increment shared counters and
read and write shared registers. Pinned clients stay at one node, and never retry unless `--retries` selects redis-py's
default policy. Failover clients use `typed_raft.connect`, and begin each round spread over all nodes.

Each round injects one fault: the leader or a follower gets SIGKILL or SIGTERM and restarts on its directory; it is
paused for some seconds; all nodes are killed at once; or links are cut in one or both directions, so that connections
close or stall.

Afterwards each counter must equal its acknowledged increments plus at most those with an unknown outcome, and the
registers' history must be linearizable. No node may have crashed, and no running node that reached a majority may
have left its pinned clients without a reply for more than 1.5 s. The exit code is 0 if all of that holds, otherwise 1.

The waits of failover clients are reported separately, because they can include the fault itself: a request to a paused
node waits until the node resumes or the client's timeout (6 s) expires.
"""

import signal
import sys
import tempfile
from pathlib import Path

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.fault_test import FaultTest, add_arguments
from benchmarks.support.links import relayed
from benchmarks.support.nodes import Nodes


def main() -> int:
    """Run the fault test and return the exit code."""
    parser = benchmark_parser("cluster-kills", __doc__)
    add_arguments(parser, rounds=40)
    parser.add_argument("--nodes", type=int, default=3, metavar="N", help="cluster size (default: 3)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the nodes' data, logs and trails in a new DIR")
    options = parser.parse_args()
    if options.keep:
        try:
            options.keep.mkdir(parents=True)
        except OSError as error:
            parser.error(f"--keep: cannot create {options.keep}: {error.strerror}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with (
        tempfile.TemporaryDirectory() as directory,
        relayed(options.nodes) as links,
        Nodes(Path(options.keep or directory).resolve(), links.endpoints) as nodes,
    ):
        nodes.elections.end()
        return 0 if FaultTest(options, nodes, links).run() else 1


if __name__ == "__main__":
    sys.exit(main())
