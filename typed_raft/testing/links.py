"""Control of a relay process (`typed_raft.testing.relay`), which partitions a loopback cluster without root."""

import subprocess
import threading
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, Literal, TypeAlias

from typed_raft.launcher.process import GuardedGroup
from util.installation import child_environment, python_command

LinkState: TypeAlias = Literal["open", "closed", "stalled"]
"""The state of a link: connections on a `closed` one are closed, and those on a `stalled` one pass no data."""

CLIENTS: Final = 0
"""The sender of all connections that come from no node, in place of an advertised port."""


class Relay:
    """A running relay, which exits when this process does. Nodes are identified by their advertised ports.

    `listening` maps each advertised port to the port on which that node listens. Each method returns once its change is
    in effect, and raises RuntimeError if the relay has exited.
    """

    def __init__(self, listening: Mapping[int, int]) -> None:
        pairs = (f"{advertised}={port}" for advertised, port in listening.items())
        self._lock: Final = threading.Lock()
        self._process: Final = subprocess.Popen(  # noqa: S603  # our own program
            [*python_command("typed_raft.testing.relay"), *pairs],
            env=child_environment(),
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            process_group=(group := GuardedGroup()).id,
        )
        self._group: Final = group
        try:
            self._await_confirmation()
        except BaseException:
            self.close()
            raise

    def set_link(self, sender: int, receiver: int, state: LinkState) -> None:
        """Cut or reopen one directed link."""
        self._command(f"{sender} {receiver} {state}")

    def set_delay(self, sender: int, receiver: int, delay_ms: int) -> None:
        """Delay the data on one directed link."""
        self._command(f"{sender} {receiver} delay {delay_ms}")

    def set_port(self, port: int, state: Literal["accepting", "refusing"]) -> None:
        """Accept or refuse new connections to a node."""
        self._command(f"{port} {state}")

    def close(self) -> None:
        """Kill the relay, which closes all its connections."""
        with self._process:
            self._group.close()

    def _command(self, line: str) -> None:
        assert self._process.stdin is not None
        with self._lock:
            with suppress(BrokenPipeError):
                self._process.stdin.write(f"{line}\n".encode())
            self._await_confirmation()

    def _await_confirmation(self) -> None:
        assert self._process.stdout is not None
        if self._process.stdout.readline() != b"\n":
            raise RuntimeError("The relay has exited.")
