"""The command line of `typed-raft start`."""

import argparse
from collections import Counter
from pathlib import Path
from typing import Final

from server.net.address import Address
from server.net.errors import ClusterError
from util.durations import seconds_of

DEFAULT: Final = Address(host="127.0.0.1", port=7001)

MEGABYTES_MAX: Final = 1_000_000_000
LIFETIME_S: Final = (10, 825 * 86_400)
"""From - to: browsers and some systems take no certificate for longer."""

EPILOG: Final = """\
The same command serves the first start and every other one. A new directory founds a cluster with all nodes that
--cluster names, or a cluster of one; with --join or --invitation, it becomes a member of a cluster that there is.
Afterwards the directory knows who belongs to it: --cluster and --join only say where to look for nodes that have moved,
and an invitation has done its work.

  typed-raft start data1                                                  founds a cluster of one
  typed-raft start data2 --address 127.0.0.1:7002 --join 127.0.0.1:7001   grows it
  typed-raft start data4 --address 127.0.0.1:7004 --join 127.0.0.1:7001 --replace 0002

  typed-raft start data --address db1:7001 --secure                       begins one of several machines
  typed-raft invite db1:7001 --tls data/secure                            prints what to run on the next
"""


def parser() -> argparse.ArgumentParser:
    """What it takes."""
    parser = argparse.ArgumentParser(
        prog="typed-raft start",
        description="One node of a replicated store, for clients of the Redis protocol; its data are always on disk.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("directory", metavar="DIR", type=Path, help="where this node keeps its data, and its name")
    parser.add_argument("--address", metavar="HOST:PORT", help=f"where clients and the others reach it ({DEFAULT})")
    parser.add_argument(
        "--listen", metavar="HOST:PORT", help="where it listens, if something stands between that and --address"
    )
    _add_entries(parser)
    _add_protection(parser)
    parser.add_argument(
        "--memory", metavar="MB", type=megabytes, help="records take so much at most (two fifths of what there is)"
    )
    parser.add_argument(
        "--metrics",
        metavar="HOST:PORT",
        help="serve figures for Prometheus there, at /metrics, and whether the node is well, at /livez and /readyz",
    )
    parser.add_argument(
        "--reads",
        choices=("majority", "lease"),
        default="majority",
        help="how this node confirms reads while it leads: with a round trip to a majority (the default), or by a "
        "lease, which is faster but can return stale data if the clock stops, as it may while a VM is paused",
    )
    parser.add_argument(
        "--trail",
        choices=("off", "events", "full"),
        default="events",
        help="what is written to DIR/trail: nothing, changes of state, or everything, for `typed-raft audit`",
    )
    parser.add_argument(
        "--log-format",
        choices=("text", "json"),
        default="text",
        help="format of the log on stderr: text, or one JSON object per line with an event name and fields (text)",
    )
    return parser


def _add_entries(parser: argparse.ArgumentParser) -> None:
    """How a new directory comes to belong to a cluster."""
    parser.add_argument("--cluster", metavar="A,B,C", default="", help="the addresses of all nodes, this one included")
    parser.add_argument("--join", metavar="A,B", default="", help="nodes of the cluster to join, any of them")
    parser.add_argument("--invitation", metavar="TEXT", help="what `typed-raft invite` has printed: join by that")
    parser.add_argument("--invitation-file", metavar="FILE", help="the same, in a file; - is standard input")
    parser.add_argument("--learner", action="store_true", help="when it joins: never vote, unless it is promoted")
    parser.add_argument("--replace", metavar="NODE", help="when it joins: the member that is gone for good, like 0003")


def _add_protection(parser: argparse.ArgumentParser) -> None:
    """What an address beyond loopback needs."""
    parser.add_argument(
        "--secure", action="store_true", help="begin a cluster that makes its certificates itself, in DIR/secure"
    )
    parser.add_argument(
        "--names",
        metavar="A,B",
        default="",
        help="more names and IP addresses for its certificate, as clients use them",
    )
    parser.add_argument(
        "--certificate-lifetime",
        metavar="TIME",
        type=_lifetime,
        default="30d",
        help="certificates last for so long, and are renewed in time (30d)",
    )
    parser.add_argument(
        "--tls", metavar="DIR", type=Path, help="authority.pem, node.pem and node.key of an authority of your own"
    )
    parser.add_argument("--password-file", metavar="FILE", type=Path, help="clients must give what stands in it")


def megabytes(text: str) -> int:
    """An amount of memory from the command line, in bytes; raises what argparse expects."""
    if not (text.isascii() and text.isdigit() and len(text) < len(str(MEGABYTES_MAX)) and int(text) > 0):
        raise argparse.ArgumentTypeError(f"{text!r} is no amount: a whole number of megabytes, such as 500")
    return int(text) * 1_000_000


def _lifetime(text: str) -> int:
    seconds, (least, most) = seconds_of(text), LIFETIME_S
    if seconds is None or not least <= seconds <= most:
        raise argparse.ArgumentTypeError(
            f"{text!r} must be a time from {least}s to {most // 86_400}d, such as 12h or 30d"
        )
    return seconds


def addresses(text: str) -> tuple[Address, ...]:
    """The addresses of all nodes; who names one twice has mistyped another."""
    found = tuple(Address.parse(each) for each in text.split(",") if each.strip())
    for address, count in Counter(found).items():
        if count > 1:
            raise ClusterError(f"{address} is in --cluster {count} times: each node has an address of its own.")
    return found
