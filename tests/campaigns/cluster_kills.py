"""Fault test of a real cluster under load: nodes are repeatedly killed, frozen and partitioned.

The nodes run on loopback, connected through a relay (`typed_raft.testing`). Clients increment shared counters and
read and write shared registers. Pinned clients stay at one node, and never retry unless `--retries` selects redis-py's
default policy. Failover clients use `typed_raft.connect`, and begin each round spread over all nodes. Other plain
clients, which never retry, use one `typed-raft proxy`.

Each round injects one fault: the leader or a follower gets SIGKILL or SIGTERM and restarts on its directory; it is
frozen for some seconds; all nodes are killed at once; or links are cut in one or both directions, so that connections
close or stall.

Afterwards each counter must equal its acknowledged increments plus at most those with an unknown outcome, and the
registers' history must be linearizable. No node may have crashed, and no running node that reached a majority may
have left its pinned clients without a reply for more than 1.5 s. No request of theirs may have timed out (6 s). No
request through `connect` or the proxy may have failed, or waited over 10 s beyond a fault that can leave no majority.

The waits through `connect` and the proxy are reported separately, because they include the time to detect a frozen or
isolated node, and any time without a majority. Both give up after 30 s here, since a busy machine starts nodes slowly.

A round that fails or is slow leaves a folder in the temporary directory. Its path is printed, with the round's slowest
request and the time at which that was sent. The folder has the times of the faults and of the slow or failed requests,
the logs of the nodes and the proxy, and the nodes' trails for `typed-raft audit timeline`.
"""

from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

from tests.campaigns.support.fault_test import FaultTest, add_arguments
from tests.harness.links import relayed
from tests.harness.nodes import Nodes
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser


def add_options(parser: Parser) -> None:
    add_arguments(parser, rounds=40)
    parser.number("--nodes", 3, "cluster size", least=3)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with relayed(options.nodes) as links, Nodes(directory, links.endpoints) as nodes, Proxy(nodes) as proxy:
        nodes.elections.end()
        yield from FaultTest(options, nodes, links, proxy).run()
