"""`typed-raft invite`: one line that lets a new machine join."""

import argparse
import sys
from typing import Final

from server.net.address import Address
from server.net.bind import loopback_warning
from server.net.errors import ClusterError
from server.security.invitation import Invitation
from typed_raft.cli.members import raft_command
from typed_raft.cli.status import access_from, add_access
from util.program_name import COMMAND

EPILOG: Final = """\
The line is on standard output, all else on standard error. Who has it can become a member by it, until somebody has,
or the hour is over. All users of a machine can see the commands that run there; to let them see nothing, use a file
that only you can read:

  umask 077
  typed-raft invite db1:7001 --tls data/secure > invitation
  typed-raft start data --invitation-file invitation
"""


def main(arguments: list[str]) -> int:
    """0 when there is an invitation, 1 when this cluster gives none, 2 when the node cannot be asked."""
    parser = argparse.ArgumentParser(
        prog="typed-raft invite",
        description="Print one line to run on a new machine, which joins the cluster by it.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("address", metavar="HOST:PORT", help="any member; the new machine must reach it")
    add_access(parser)
    parsed = parser.parse_args(arguments)
    try:
        found = raft_command(Address.parse(parsed.address), access_from(parsed), "INVITE")
    except ClusterError as error:
        sys.stderr.write(f"{error}\n")
        return 2
    if not found["invitation"]:
        sys.stderr.write(f"{parsed.address} invites nobody: {found['reason']}.\n")
        return 1
    sys.stderr.write("Run this on the new machine, within an hour; it is good once:\n")
    if trouble := loopback_warning(Invitation.parse(found["invitation"]).address):
        sys.stderr.write(f"{trouble}\n")
    sys.stderr.flush()
    sys.stdout.write(f"{COMMAND} start data --invitation {found['invitation']}\n")
    return 0
