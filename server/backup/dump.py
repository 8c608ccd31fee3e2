"""A process of its own that reads a node's directory, and writes a backup of it to its standard output.

In the node itself, each record would take the interpreter from those who serve clients. `command` is how a node starts
it; it yields to everybody else.
"""

import os
import signal
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from messages.ids import LogIndex, Term
from server.backup.image import LogPosition, stream_backup
from util.installation import python_command

NICENESS: Final = 10
"""Not more: while it reads, the node's write-ahead log grows, so it has to get on with it on a busy machine, too."""

BYTES_PER_SECOND: Final = 45_000_000
"""No more is sent: those who serve clients use the same disk and processors."""


def command(directory: Path, release: str, cluster: str, until: LogPosition) -> list[str]:
    """The command line of the child process; start it with `child_environment()`."""
    return [*python_command(__name__), str(directory), release, cluster, str(until.index), str(until.term)]


def main() -> None:
    """Write all of it, or the reason why not; end when nobody reads, and with the node."""
    node = os.getppid()
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    os.nice(NICENESS)
    directory, release, cluster, index, term = sys.argv[1:]
    until = LogPosition(index=LogIndex(int(index)), term=Term(int(term)))
    try:
        with sys.stdout.buffer as out:
            for piece in throttle(stream_backup(Path(directory), release, cluster, until)):
                out.write(piece)
                if os.getppid() != node:
                    os._exit(1)
    except (OSError, KeyboardInterrupt):
        os._exit(1)


def throttle(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """The same, each so late that no more than `BYTES_PER_SECOND` come."""
    due = time.monotonic()
    for piece in pieces:
        now = time.monotonic()
        if due > now:
            time.sleep(due - now)
        due = max(due, now) + len(piece) / BYTES_PER_SECOND
        yield piece


if __name__ == "__main__":
    main()
