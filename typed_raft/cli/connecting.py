"""The options with which a subcommand connects to a cluster, and the hint on connecting an application."""

import argparse
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import PASSWORD_FILE, tls_files
from typed_raft.admin.failover import choose_node
from typed_raft.admin.node_client import Access, PasswordFile
from typed_raft.cli.configuration import ADDRESS_LIST, address_list
from util.presence import exists, is_dir
from util.program_name import COMMAND
from util.text_files import can_read_again, read_input, text_of
from util.wording import reason_of


def failover_hint(addresses: Iterable[HostPort], *, is_protected: bool = False) -> str:
    """Return a line with the two ways to use these nodes so that a failover goes unnoticed."""
    nodes = ",".join(dict.fromkeys(map(str, addresses)))  # a node and its replacement may share an address
    note = " (with a password and TLS: see docs/connecting.md)" if is_protected else ""
    return (
        f"Connect with failover: typed_raft.connect({nodes!r}), or any client through '{COMMAND} proxy {nodes}'{note}"
    )


class ChosenNode(NamedTuple):
    """The node that a subcommand begins with, the credentials, and the other addresses that the user gave."""

    address: HostPort
    access: Access
    others: tuple[HostPort, ...]


def add_addresses(parser: argparse.ArgumentParser, text: str = "one or more nodes of the cluster") -> None:
    """Add the positional argument that lists the nodes' addresses."""
    parser.add_argument("address", metavar=ADDRESS_LIST, help=f"{text}; the first that is available is used")


def node_from(parsed: argparse.Namespace) -> ChosenNode:
    """Choose a node by the arguments of `add_addresses` and `add_access`. Raises ClusterError."""
    addresses, access = address_list(parsed.address), access_from(parsed)
    address = choose_node(addresses, access)
    return ChosenNode(address, access, tuple(each for each in addresses if each != address))


def add_access(parser: argparse.ArgumentParser) -> None:
    """Add the TLS and login options that all client subcommands share."""
    parser.add_argument(
        "--tls",
        metavar="FILE",
        type=Path,
        help="connect with TLS, and trust this CA certificate (authority.pem), or the one in this TLS directory of a "
        "node (a file 'password' there is then the default for --password-file)",
    )
    parser.add_argument("--user", metavar="NAME", default="default", help="user to log in as (default: 'default')")
    parser.add_argument(
        "--password-file", metavar="FILE", type=Path, help="file that contains the user's password (- for stdin)"
    )


def access_from(parsed: argparse.Namespace) -> Access:
    """Build the credentials from the options of `add_access`, reading the password file. Raises ClusterError."""
    authority, file = parsed.tls, parsed.password_file
    if authority is not None and is_dir(authority):
        beside = authority / PASSWORD_FILE
        authority, file = tls_files(authority).authority, beside if file is None and exists(beside) else file
    if file is None:
        return Access(user=parsed.user, authority=authority)
    password = read_password(file)
    reloaded = PasswordFile(file, password) if can_read_again(file) else None
    return Access(user=parsed.user, password=password, authority=authority, password_file=reloaded)


def read_password(file: Path) -> str:
    """Return the password in a file, or in standard input for `-`. Raises ClusterError."""
    try:
        return text_of(read_input(file)).rstrip("\r\n")
    except OSError as error:
        raise ClusterError(f"Cannot read {file}: {reason_of(error)}.") from None
    except UnicodeDecodeError:
        raise ClusterError(f"{file} is not valid UTF-8 text.") from None
