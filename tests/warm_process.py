"""A process that imports the code of a node and a proxy once, and runs `typed-raft` in a fork for each request.

Its standard input is a socket, over which each request passes a new socket. On that, the caller sends a `Start`, and
receives two lines: the fork's process ID, and its exit code.
"""

import gc
import json
import os
import resource
import runpy
import signal
import socket
import sys
from typing import TypedDict

from util.installation import load_module


class Start(TypedDict):
    """The arguments, environment and process attributes that a real start would have."""

    arguments: list[str]
    environment: dict[str, str]
    path: list[str] | None
    cwd: str
    log: str
    group: int
    umask: int
    limits: list[tuple[int, tuple[int, int]]]


def _fork_for_each_request() -> socket.socket:
    """Return only in a fork, with its caller's socket."""
    requests = socket.socket(fileno=os.dup(0))
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while descriptors := socket.recv_fds(requests, 1, 1)[1]:
        if not os.fork():
            requests.close()
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            return socket.socket(fileno=descriptors[0])
        os.close(descriptors[0])
    os._exit(0)


def _fork_and_report(caller: socket.socket) -> Start:
    """Return only in a further fork. This process waits for its exit code."""
    with caller, caller.makefile("rb") as lines:
        start = json.loads(lines.readline())
        if pid := os.fork():
            try:
                os.setpgid(pid, start["group"])
                caller.sendall(b"%d\n" % pid)
                caller.sendall(b"%d\n" % os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
            finally:
                os._exit(0)
    return start


def _adopt(start: Start) -> None:
    os.setpgid(0, start["group"])  # as a shell does, both sides set it, so that it holds whichever runs first
    with open(os.devnull, "rb") as nothing, open(start["log"], "ab") as log:  # noqa: PTH123
        for number, file in enumerate((nothing, log, log)):
            os.dup2(file.fileno(), number)
    os.chdir(start["cwd"])
    os.umask(start["umask"])
    for kind, limit in start["limits"]:
        resource.setrlimit(kind, limit)
    os.environ.clear()
    os.environ.update(start["environment"])
    sys.path[:] = start["path"] or sys.path
    sys.argv[1:] = start["arguments"]


if __name__ == "__main__":
    gc.disable()
    for name in ("typed_raft.command", "typed_raft.cli.start", "typed_raft.cli.proxy"):
        load_module(name)
    _adopt(_fork_and_report(_fork_for_each_request()))
    runpy.run_module("typed_raft", run_name="__main__", alter_sys=True)
