"""The dump process: reads a node's data directory, and writes a backup to standard output.

It is a separate, low-priority process, because reading the records inside the node would compete with client requests
for the GIL. The node starts it with `command`.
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
"""Niceness of the dump process. It is moderate because the node's write-ahead log grows until the dump ends, so the
dump must progress on a busy machine too.
"""

BYTES_PER_SECOND: Final = 45_000_000
"""Maximum output rate, since the node serves clients from the same disk and processors."""


def command(directory: Path, release: str, cluster: str, until: LogPosition) -> list[str]:
    """Return the command line of the dump process; start it with `child_environment()`."""
    return [*python_command(__name__), str(directory), release, cluster, str(until.index), str(until.term)]


def main() -> None:
    """Write the backup, or an error block. Exit early if the reader disconnects or the parent node has exited."""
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
    """Yield `pieces` unchanged, sleeping as needed to stay within `BYTES_PER_SECOND`."""
    due = time.monotonic()
    for piece in pieces:
        now = time.monotonic()
        if due > now:
            time.sleep(due - now)
        due = max(due, now) + len(piece) / BYTES_PER_SECOND
        yield piece


if __name__ == "__main__":
    main()
