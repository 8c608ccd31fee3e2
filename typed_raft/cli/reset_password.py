"""`typed-raft reset-password`: regain access to a cluster through the data directory of a running node."""

import sys
from pathlib import Path
from typing import Final

from kvstore.connections.auth import hash_of
from protocol.net.errors import ClusterError
from server.peers.identity_file import FILE as IDENTITY_FILE
from server.security import password_reset
from server.security.provider import read_password
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of
from util.wording import reason_of

TIMEOUT_S: Final = 30.0


def main(arguments: list[str]) -> int:
    """Run `reset-password`. Exit code 0 when done, 1 after a timeout, 2 if the directory or the file is unusable."""
    parser = ArgumentParser(
        prog="typed-raft reset-password",
        description="Replace all passwords of the user 'default' on all nodes, enable that user, and give it all "
        "permissions. The data and the other users stay. The command needs no login. Run it on the machine of any "
        "running node, as root or as the system user that runs the node.",
        epilog="Exit code: 1 if the change is not confirmed within 30 s, 2 if DIR or FILE is unusable.",
    )
    parser.add_argument("directory", metavar="DIR", type=Path, help="data directory of a running node")
    parser.add_argument("file", metavar="FILE", type=Path, help="file that contains the new password (- for stdin)")
    parsed = parser.parse_args(arguments)
    return exit_code_of(lambda: _reset(parsed.directory, parsed.file), ClusterError)


def _reset(directory: Path, file: Path) -> int:
    digest = hash_of(read_password(file))
    try:
        is_done = password_reset.request(directory, digest, (directory / IDENTITY_FILE).stat().st_uid, TIMEOUT_S)
    except FileNotFoundError, NotADirectoryError:
        raise ClusterError(f"{directory} is not the data directory of a node that has started.") from None
    except FileExistsError:
        raise ClusterError(f"Another reset-password is running for {directory}.") from None
    except OSError as error:
        raise ClusterError(f"Cannot write to {directory}: {reason_of(error)}.") from None
    if not is_done:
        sys.stderr.write(
            f"The reset was not confirmed within {TIMEOUT_S:.0f} s. The node of {directory} must be running and reach "
            "a leader.\n"
        )
        return 1
    sys.stdout.write("The user 'default' now has only the new password, on all nodes.\n")
    return 0
