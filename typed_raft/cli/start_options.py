"""The command line of `typed-raft start`.

What `typed-raft start` is to do: understood and checked as a whole, before anything is made.
"""

import argparse
import sys
from collections import Counter
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Final

from messages.ids import HEXADECIMAL, NOBODY, NodeId
from server.backup.restore import restored_fingerprint
from server.bootstrap.join import JoinByAddress, JoinMethod
from server.net.address import Address
from server.net.bind import local_address_towards
from server.net.errors import ClusterError
from server.net.tls import CREDENTIALS_DIR
from server.peers.identity import FILE, Identity, IdentityFile
from server.security.invitation import Invitation
from server.security.provider import CredentialProvider, FileProvider, read_password
from storage.schema import DATABASE, data_files
from util.durations import seconds_of
from util.text_files import text_of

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
    _add_bootstrap_options(parser)
    _add_security_options(parser)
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


def _add_bootstrap_options(parser: argparse.ArgumentParser) -> None:
    """How a new directory comes to belong to a cluster."""
    parser.add_argument("--cluster", metavar="A,B,C", default="", help="the addresses of all nodes, this one included")
    parser.add_argument("--join", metavar="A,B", default="", help="nodes of the cluster to join, any of them")
    parser.add_argument("--invitation", metavar="TEXT", help="what `typed-raft invite` has printed: join by that")
    parser.add_argument("--invitation-file", metavar="FILE", help="the same, in a file; - is standard input")
    parser.add_argument("--learner", action="store_true", help="when it joins: never vote, unless it is promoted")
    parser.add_argument("--replace", metavar="NODE", help="when it joins: the member that is gone for good, like 0003")


def _add_security_options(parser: argparse.ArgumentParser) -> None:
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


@dataclass(frozen=True, slots=True, kw_only=True)
class StartPlan:
    """`before` is who the node of `directory` was, if it ever was one; `joining` how it joins, if it has to.

    `is_to_join` says that the command line names a cluster to join, also where the node belongs to one already.
    """

    directory: Path
    before: Identity | None
    address: Address
    listens_at: Address | None
    cluster: tuple[Address, ...]
    joining: JoinMethod | None
    is_to_join: bool
    protection: CredentialProvider
    metrics: Address | None


def plan_of(parsed: argparse.Namespace) -> StartPlan:
    """What the command line asks for; raises ClusterError when that cannot be."""
    try:
        return _plan_of(parsed)
    except PermissionError as error:  # mostly, somebody else has started the node before
        raise ClusterError(
            f"{error.filename} cannot be read: permission denied; start the node as the user who owns its directory."
        ) from None


def _plan_of(parsed: argparse.Namespace) -> StartPlan:
    directory: Path = parsed.directory
    _check_directory(directory)
    cluster = addresses(parsed.cluster)
    _check_bootstrap_options(parsed, cluster)
    before = _stored_identity(directory) if (directory / FILE).exists() else None
    invitation = _invitation(parsed) if before is None else None
    address = _address(parsed, cluster, before, invitation)
    listens_at = Address.parse(parsed.listen) if parsed.listen else None
    metrics = Address.parse(parsed.metrics) if parsed.metrics else None
    joining: JoinMethod | None = _joining(parsed)
    protection: CredentialProvider
    if parsed.secure or _is_invited(parsed) or (directory / CREDENTIALS_DIR).is_dir():
        protection, joining = _secured(parsed, before, address, invitation)
    else:
        protection = files = FileProvider(parsed.tls, parsed.password_file)
        for each in (address, listens_at or address, metrics or address):
            files.check(each)
    if before is None and joining is not None and set(joining.places) == {address}:
        raise ClusterError(
            f"{address} would be this node's own address, so it cannot join there: give it another --address, or name "
            "another node to join."
        )
    return StartPlan(
        directory=directory,
        before=before,
        address=address,
        listens_at=listens_at,
        cluster=cluster if joining is None else joining.places,
        joining=joining,
        is_to_join=bool(parsed.join) or _is_invited(parsed),
        protection=protection,
        metrics=metrics,
    )


def _check_directory(directory: Path) -> None:
    """Raise ClusterError for what is no node's directory, and is not to become one."""
    if directory.is_file():
        raise ClusterError(f"{directory} is a file; name a directory.")
    above = directory.resolve().parent
    if not (directory / FILE).exists() and (directory / DATABASE).exists() and (above / FILE).exists():
        raise ClusterError(f"{directory} is only a part of a node's directory; name {above} to start that node.")


def _stored_identity(directory: Path) -> Identity | None:
    """Who the node of a directory is; raises ClusterError where what it has promised is gone."""
    papers = IdentityFile(directory)
    who = papers.identity()
    if who is not None and papers.has_begun and not data_files(directory / who.node):
        way = "--invitation" if (directory / CREDENTIALS_DIR).is_dir() else "--join"
        raise ClusterError(
            f"{directory / who.node} is missing, with all that node {who.node} had promised, so it must not go on; "
            f"remove {directory}, and start it with {way} and --replace {who.node}."
        )
    return who


def _address(
    parsed: argparse.Namespace, cluster: tuple[Address, ...], known: Identity | None, invitation: Invitation | None
) -> Address:
    """What was said, or what the directory knows, or where the machine is for who has invited it, or the default."""
    if parsed.address:
        return Address.parse(parsed.address)
    if known is not None:
        return known.members[known.node]
    if invitation is not None:
        return local_address_towards(invitation.address, DEFAULT.port)
    if len(cluster) > 1:
        raise ClusterError("Several nodes need an --address each, so that it is known which of --cluster this one is.")
    return cluster[0] if cluster else DEFAULT


# --- how it comes to belong to a cluster ------------------------------------------------------------------------------


def _check_bootstrap_options(parsed: argparse.Namespace, cluster: tuple[Address, ...]) -> None:
    """Raise ClusterError for ways that exclude one another."""
    is_invited = _is_invited(parsed)
    if not (parsed.join or is_invited) and (parsed.learner or parsed.replace):
        raise ClusterError("--learner and --replace say how to join a cluster: give --join or an invitation, too.")
    if parsed.join and cluster:
        raise ClusterError("--cluster founds a cluster, and --join becomes a member of one; give one of them.")
    if is_invited and (parsed.join or cluster or parsed.secure or parsed.tls):
        raise ClusterError("An invitation says whom to join, and brings certificates: give no other way besides.")
    if parsed.secure and (parsed.join or parsed.tls or len(cluster) > 1):
        raise ClusterError(
            "--secure begins a cluster with one node, and makes its certificates: leave --cluster, --join and --tls "
            "out, and let the others join by what `typed-raft invite` prints."
        )
    if (parsed.join or is_invited) and restored_fingerprint(parsed.directory):
        raise ClusterError(
            f"{parsed.directory} begins with a backup, and so founds a cluster: join with a new directory."
        )


def _joining(parsed: argparse.Namespace) -> JoinByAddress | None:
    if not parsed.join:
        return None
    return JoinByAddress(places=addresses(parsed.join), votes=not parsed.learner, replaces=_replaced(parsed))


def _replaced(parsed: argparse.Namespace) -> NodeId | None:
    if parsed.replace is None:
        return None
    node = parsed.replace.upper()
    if not (len(node) == len(NOBODY) and HEXADECIMAL.issuperset(node)):
        raise ClusterError(f"{parsed.replace!a} is no node; `typed-raft members` names them, such as 0003.")
    return NodeId(node)


def _is_invited(parsed: argparse.Namespace) -> bool:
    return parsed.invitation is not None or parsed.invitation_file is not None


def _invitation(parsed: argparse.Namespace) -> Invitation | None:
    path = parsed.invitation_file
    if path is None:
        return None if parsed.invitation is None else Invitation.parse(parsed.invitation)
    try:
        return Invitation.parse(text_of(sys.stdin.buffer.read() if path == "-" else Path(path).read_bytes()))
    except (OSError, UnicodeDecodeError) as error:
        reason = error.strerror if isinstance(error, OSError) else None
        raise ClusterError(f"{path} cannot be read: {(reason or str(error)).lower()}.") from None


def _secured(
    parsed: argparse.Namespace, before: Identity | None, address: Address, invitation: Invitation | None
) -> tuple[CredentialProvider, JoinMethod | None]:
    """Where the cluster makes its certificates itself; what that takes is imported only here."""
    from server.security.credentials import Credentials  # noqa: PLC0415  # it takes long, and few starts need it
    from server.security.invite_client import JoinByInvitation  # noqa: PLC0415  # the same
    from server.security.managed_provider import ManagedProvider  # noqa: PLC0415  # the same

    folder = parsed.directory / CREDENTIALS_DIR
    if parsed.tls:
        raise ClusterError(f"{folder} has the certificates of this node's cluster: leave --tls out.")
    if before is not None and not folder.is_dir():
        raise ClusterError(
            f"{parsed.directory} belongs to a cluster that was begun without --secure, and stays so: to change that, "
            "make a backup, and restore it to a new directory."
        )
    if before is None and invitation is None and not parsed.secure:
        raise ClusterError(
            f"{parsed.directory} belongs to no cluster yet: give an invitation to join one, or --secure to begin one."
        )
    names = tuple(each.strip() for each in parsed.names.split(",") if each.strip())
    credentials = Credentials(folder, timedelta(seconds=parsed.certificate_lifetime), names)
    password = None if parsed.password_file is None else read_password(parsed.password_file)
    own = ManagedProvider(credentials, address, password, founds=before is None and invitation is None)
    if invitation is None:
        return own, _joining(parsed)
    return own, JoinByInvitation(
        invitation=invitation, credentials=credentials, votes=not parsed.learner, replaces=_replaced(parsed)
    )
