"""`typed-raft status`: who leads, how far each node is, and whether the cluster serves."""

import argparse
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import hiredis
import msgspec

from server.net.address import Address
from server.net.errors import ClusterError
from server.net.tls import CA_CERTIFICATE, PASSWORD_FILE
from server.node_info import RAFT
from server.peers.clock_skew import describe_skew
from typed_raft.cli.client import Access, NodeClient, UnconfirmedError
from util.exit_codes import exit_code_of
from util.text_files import text_of

_TITLES: Final = ("node", "address", "role", "term", "applied", "behind", "release", "knows")


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeStatus:
    """What one node says of itself; `trouble` is why it says nothing."""

    node: str
    address: str
    leader: str = ""
    term: int = 0
    applied_index: int = 0
    version: str = ""
    knows: int | None = None
    """The newest version of the data that it can read; None where it does not say."""
    trouble: str = ""
    is_unconfirmed: bool = False
    """Whether it runs, but admits nobody until a leader has confirmed its users."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterStatus:
    """All nodes, and whether the one that was asked has answered a read that only a majority allows."""

    cluster: str
    leader: str
    serves: bool
    nodes: tuple[NodeStatus, ...]
    missing: str = ""
    """Why nobody can lead, if that is because too few nodes are heard by the one that was asked."""
    clocks_ahead_ms: Mapping[str, int] = field(default_factory=dict)
    """By how much the clocks of others are ahead of that one's, where they differ by more than a second."""


def main(arguments: list[str]) -> int:
    """0 when the cluster serves at this node, 1 when it does not, 2 when the node cannot be asked."""
    parsed = _parser().parse_args(arguments)

    def do() -> int:
        status = status_of(Address.parse(parsed.address), access_from(parsed))
        sys.stdout.write(f"{msgspec.json.encode(status).decode()}\n" if parsed.json else _table(status))
        return 0 if status.serves else 1

    return exit_code_of(do, ClusterError)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft status",
        description="Who leads, how far each node is, and whether the cluster serves: exit code 0 when it does.",
    )
    parser.add_argument("address", metavar="HOST:PORT", help="any node")
    parser.add_argument("--json", action="store_true", help="one line, for programs")
    add_access(parser)
    return parser


def add_access(parser: argparse.ArgumentParser) -> None:
    """What any client of a protected node needs."""
    parser.add_argument(
        "--tls", metavar="FILE", type=Path, help="the nodes' authority.pem, where they speak TLS, or its directory"
    )
    parser.add_argument("--user", metavar="NAME", default="default", help="whose password it is (default)")
    parser.add_argument("--password-file", metavar="FILE", type=Path, help="holds the password")


def access_from(parsed: argparse.Namespace) -> Access:
    """The same, as it was said; raises ClusterError."""
    authority, file = parsed.tls, parsed.password_file
    if authority is not None and authority.is_dir():
        beside = authority / PASSWORD_FILE
        authority, file = authority / CA_CERTIFICATE, beside if file is None and beside.exists() else file
    try:
        password = None if file is None else text_of(file.read_bytes()).rstrip("\r\n")
    except OSError as error:
        raise ClusterError(f"{file} cannot be read: {(error.strerror or str(error)).lower()}.") from None
    except UnicodeDecodeError as error:
        raise ClusterError(f"{file} is no text in {error.encoding.upper()}.") from None
    return Access(user=parsed.user, password=password, authority=authority)


def status_of(address: Address, access: Access) -> ClusterStatus:
    """Ask one node for the others, and then all of them; raises ClusterError when that one cannot be asked."""
    try:
        with closing(NodeClient(address, access)) as client:
            size = client.ask("DBSIZE")
            facts = node_info(client)  # by now, a leader that was lost has been missed
    except UnconfirmedError as error:
        only = NodeStatus(node="", address=str(address), trouble=str(error), is_unconfirmed=True)
        return ClusterStatus(cluster="", leader="", serves=False, nodes=(only,), missing=error.missing)
    # A user that may not read is refused only after its login was confirmed, which takes a majority, too.
    serves = not isinstance(size, hiredis.ReplyError) or (str(size).startswith("NOPERM") and not facts.get("missing"))
    places = dict(each.split("=", 1) for each in facts["members"].split(","))
    places[facts["node"]] = str(address)
    nodes = tuple(_node(node, place, access) for node, place in sorted(places.items()))
    return ClusterStatus(
        cluster=facts["cluster"],
        leader=facts["leader"],
        serves=serves,
        nodes=nodes,
        missing="" if serves else facts.get("missing", ""),
        clocks_ahead_ms=_clocks(facts.get("clocks_ahead_ms", "")),
    )


def _clocks(reply: str) -> Mapping[str, int]:
    return {node: int(ahead_ms) for node, ahead_ms in (each.split("=") for each in reply.split(",") if each)}


def node_info(client: NodeClient) -> dict[str, str]:
    """What a node says of itself and its cluster; raises ClusterError when it is none of ours."""
    reply = client.ask("INFO", "server", RAFT)
    if isinstance(reply, hiredis.ReplyError):
        raise ClusterError(f"This node does not say who it is: {reply}.")
    lines = reply.splitlines() if isinstance(reply, str) else []
    facts = dict(line.split(":", 1) for line in lines if ":" in line)
    if "cluster" not in facts:
        raise ClusterError("This is no node of Typed Raft: it does not say to which cluster it belongs.")
    return facts


def _node(node: str, place: str, access: Access) -> NodeStatus:
    try:
        with closing(NodeClient(Address.parse(place), access)) as client:
            facts: Mapping[str, str] = node_info(client)
    except ClusterError as error:
        return NodeStatus(
            node=node, address=place, trouble=str(error), is_unconfirmed=isinstance(error, UnconfirmedError)
        )
    return NodeStatus(
        node=node,
        address=place,
        leader=facts["leader"],
        term=int(facts["term"]),
        applied_index=int(facts["applied_index"]),
        version=facts["typed_raft_version"],
        knows=int(facts["knows"]) if "knows" in facts else None,
    )


def _table(status: ClusterStatus) -> str:
    last = max(node.applied_index for node in status.nodes)
    rows = [_TITLES, *(_row(status, node, last) for node in status.nodes)]
    reply = f"{status.leader} leads" if status.leader else "nobody leads"
    serves = "it serves" if status.serves else ": ".join(filter(None, ("it does not serve", status.missing)))
    if not status.cluster:
        return f"{serves}\n{status.nodes[0].address} shows more when a leader has confirmed its users.\n"
    clocks = (
        f"{describe_skew(node, ms)} that of the node that was asked." for node, ms in status.clocks_ahead_ms.items()
    )
    return "\n".join((f"cluster {status.cluster[:8]}: {reply}, and {serves}", *aligned(rows), *clocks, ""))


def aligned(rows: Sequence[Sequence[str]]) -> Iterator[str]:
    """Rows in columns."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        yield "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()


def _row(status: ClusterStatus, node: NodeStatus, last: int) -> tuple[str, ...]:
    if node.trouble:
        return (node.node, node.address, "waiting" if node.is_unconfirmed else "away", *[""] * (len(_TITLES) - 3))
    role = "leader" if node.node == status.leader else "follower"
    behind = str(last - node.applied_index)
    return (
        node.node,
        node.address,
        role,
        str(node.term),
        str(node.applied_index),
        behind,
        node.version,
        str(node.knows or ""),
    )
