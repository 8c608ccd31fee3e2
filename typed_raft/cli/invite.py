"""`typed-raft invite`: print a single-use command with which a new node joins a secured cluster."""

import argparse
import sys
from typing import Final

from protocol.net.bind import loopback_warning
from protocol.net.errors import ClusterError
from protocol.net.invitation import Invitation
from typed_raft.admin.membership import raft_command
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.connecting import add_access, add_addresses, node_from
from util.arguments import ArgumentParser
from util.program_name import COMMAND

EPILOG: Final = """\
The command goes to standard output, and everything else to standard error. Keep it secret: it lets any machine join,
once, within an hour. Command lines are visible to all users of a machine; to hide the invitation, pass it in a file
that only you can read:

  umask 077
  typed-raft invite db1:7001 --tls data/secure > invitation
  typed-raft start data --invitation-file invitation

Exit code: 1 if the cluster issues no invitation, 2 if the node cannot be queried.
"""


def main(arguments: list[str]) -> int:
    """Run `invite`. Exit code 0 on success, 1 if the cluster issues no invitation, 2 if the node cannot be queried."""
    parser = ArgumentParser(
        prog="typed-raft invite",
        description="Print a single-use command that joins a new machine to a cluster started with --secure.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add_addresses(parser, "one or more members that the new machine can reach")
    add_access(parser)
    parsed = parse_client_arguments(parser, arguments)
    try:
        address, access, _ = node_from(parsed)
        found = raft_command(address, access, "INVITE")
    except ClusterError as error:
        sys.stderr.write(f"{error}\n")
        return 2
    if not found["invitation"]:
        sys.stderr.write(f"{address} cannot issue an invitation: {found['reason']}.\n")
        return 1
    sys.stderr.write("Run this on the new machine. It is valid for one hour and one use:\n")
    if trouble := loopback_warning(Invitation.parse(found["invitation"]).address):
        sys.stderr.write(f"{trouble}\n")
    sys.stderr.flush()
    sys.stdout.write(f"{COMMAND} start data --invitation {found['invitation']}\n")
    return 0
