"""`python -m tests.typed_raft.cli.killed_at N COMMAND...` runs a subcommand, and kills it just before its Nth step.

A step is a change of a file, a sync, the begin or end of a transaction, or a connection. Each is printed as `[step]`.
"""

import os
import signal
import sqlite3
import sys
from itertools import count
from typing import Any

from typed_raft.command import main

STEP = "[step]"
_EVENTS = {"os.mkdir", "os.rename", "os.remove", "os.rmdir", "os.chown", "sqlite3.connect", "socket.connect"}


def kill_at(last: int) -> None:
    steps, fsync, connect = count(1), os.fsync, sqlite3.connect

    def step() -> None:
        os.write(2, f"{STEP}\n".encode())
        if next(steps) == last:
            os.kill(os.getpid(), signal.SIGKILL)

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event in _EVENTS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)):
            step()

    def counted_fsync(descriptor: Any) -> None:
        step()
        fsync(descriptor)

    def counted_connect(*arguments: Any, **options: Any) -> Any:
        connection = connect(*arguments, **options)
        connection.set_trace_callback(lambda text: step() if text.startswith(("BEGIN", "COMMIT")) else None)
        return connection

    sys.dont_write_bytecode = True
    sys.addaudithook(on_event)
    vars(os)["fsync"], vars(sqlite3)["connect"] = counted_fsync, counted_connect


if __name__ == "__main__":
    kill_at(int(sys.argv[1]))
    sys.exit(main(sys.argv[2:]))
