"""Three `node.py` processes with a minimal UDP router and one client, for measurements without the simulator."""

from __future__ import annotations

import contextlib
import os
import selectors
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import Final, Self

import msgspec

from benchmarks.support.elections import ElectionCheck, Stalls
from simulator.real.sockets import open_socket

ROOT: Final = Path(__file__).resolve().parents[2]
NAMES: Final = ("0000", "0001", "0002")
CLIENT: Final = "0010"
GIVE_UP_S: Final = 15.0
LOST_S: Final = 0.5
"""Seconds without a reply after which a request counts as lost; a full socket buffer drops datagrams."""


def _ignore(*_: object) -> None:
    """Do nothing; the default for optional callbacks."""


class Header(msgspec.Struct):
    """The fields of a datagram that the router and the client need."""

    src: str
    dst: str
    leader: str
    type: str
    MID: str = ""
    term: int = 0
    match_index: int = 0


_decode: Final = msgspec.json.Decoder(Header).decode


class UdpCluster:
    """Context manager for three replica processes, the router between them, and one client; cleans up on exit.

    `environment` holds additional environment variables for the replicas. `answered` is called with the MID and the
    latency in seconds of each acknowledged put. The exit raises UnexpectedElectionError for an election before the
    first kill.
    """

    def __init__(self, environment: dict[str, str]) -> None:
        self._environment: Final = environment
        self._selector: Final = selectors.DefaultSelector()
        self._sockets: Final = {name: self._open(name) for name in NAMES}
        self._addresses: Final[dict[str, tuple[str, int]]] = {}
        self._scratch: Final = tempfile.TemporaryDirectory()
        self._processes: Final[dict[str, subprocess.Popen[bytes]]] = {}
        self._sent_at: Final[dict[str, float]] = {}
        self.answered: Callable[[str, float], object] = _ignore
        self.leader = ""
        self.terms: Final[set[int]] = set()
        """The terms in which an `append` message was seen."""
        self.match: Final[dict[str, int]] = dict.fromkeys(NAMES, 0)
        """The latest match index that each replica reported."""
        self.types: Final[dict[str, int]] = {}
        """The number of datagrams routed, by message type."""
        self.elections: Final = ElectionCheck(lambda: max(self.terms, default=None), lambda: Stalls(self._pids).stop)

    def __enter__(self) -> Self:
        for name in NAMES:
            self.start(name)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for name in tuple(self._processes):
            self.kill(name)
        for each in self._sockets.values():
            each.close()
        self._selector.close()
        self._scratch.cleanup()
        if error is None:
            self.elections.verify()

    # --- processes ---------------------------------------------------------------------------------------------

    def start(self, name: str) -> None:
        """Start or restart a replica."""
        self._addresses.pop(name, None)
        port = str(self._sockets[name].getsockname()[1])
        others = [other for other in NAMES if other != name]
        command = [sys.executable, str(ROOT / "node.py"), port, name, *others]
        self._processes[name] = subprocess.Popen(  # noqa: S603  # trusted command
            command, cwd=self._scratch.name, env=os.environ | self._environment
        )

    def kill(self, name: str) -> None:
        """Kill a replica with SIGKILL and wait for its exit."""
        self.elections.end()
        process = self._processes.pop(name)
        process.send_signal(signal.SIGKILL)
        process.wait()
        if self.leader == name:
            self.leader = ""

    def _pids(self) -> list[int]:
        return [process.pid for process in tuple(self._processes.values())]

    def is_ready(self, name: str) -> bool:
        """Return true if the replica has sent a datagram since its last start."""
        return name in self._addresses

    def resident_mb(self, name: str) -> float:
        """Return the resident memory of a replica's process."""
        pages = int(Path(f"/proc/{self._processes[name].pid}/statm").read_text(encoding="ascii").split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 1e6

    # --- time --------------------------------------------------------------------------------------------------

    def wait_for(
        self,
        what: str,
        condition: Callable[[], bool],
        *,
        within_s: float = GIVE_UP_S,
        each_time: Callable[[float], object] = _ignore,
    ) -> float:
        """Route datagrams until `condition` holds and return the seconds taken; on timeout, exit with the text
        `what`.
        """
        began = time.monotonic()
        while not condition():
            each_time(time.monotonic())
            self.route()
            if time.monotonic() > began + within_s:
                sys.exit(f"After {within_s:g} s, {what}.")
        return time.monotonic() - began

    def wait_for_leader(self) -> None:
        """Route datagrams until there is a leader."""
        self.wait_for("there is no leader", lambda: bool(self.leader))
        if len(self.terms) == 1:
            self.elections.begin()

    def run(self, seconds: float, each_time: Callable[[float], object] = _ignore) -> None:
        """Route datagrams for `seconds`, calling `each_time` with the current time before each poll."""
        end = time.monotonic() + seconds
        while (now := time.monotonic()) < end:
            each_time(now)
            self.route()

    # --- the client --------------------------------------------------------------------------------------------

    def forget_answers(self) -> None:
        """Remove the `answered` callback, so that further replies are ignored."""
        self.answered = _ignore

    def put(self, mid: str, key: str, value: str) -> None:
        """Send a put to the current leader, without waiting for the reply."""
        self._sent_at[mid] = time.monotonic()
        put = {"src": CLIENT, "dst": self.leader, "leader": "FFFF", "type": "put", "MID": mid, "key": key}
        self._deliver(msgspec.json.encode(put | {"value": value}), self.leader)

    # --- the network -------------------------------------------------------------------------------------------

    def _open(self, name: str) -> socket.socket:
        opened = open_socket()
        self._selector.register(opened, selectors.EVENT_READ, name)
        return opened

    def route(self, wait_s: float = 0.005) -> None:
        """Forward all pending datagrams, waiting up to `wait_s` if there are none."""
        for key, _ in self._selector.select(wait_s):
            name: str = key.data
            with contextlib.suppress(BlockingIOError):
                while True:
                    payload, self._addresses[name] = self._sockets[name].recvfrom(65_535)
                    self._take(name, payload)

    def _take(self, sender: str, payload: bytes) -> None:
        header = _decode(payload)
        self.types[header.type] = self.types.get(header.type, 0) + 1
        if header.dst == CLIENT:
            sent_at = self._sent_at.pop(header.MID, None)
            if header.type == "ok" and sent_at is not None:
                self.answered(header.MID, time.monotonic() - sent_at)
        elif header.dst in self._sockets:
            self._note(sender, header)
            self._deliver(payload, header.dst)

    def _note(self, sender: str, header: Header) -> None:
        if header.type == "append":
            self.leader = sender
            self.terms.add(header.term)
        elif header.type == "append_accepted":
            self.match[sender] = header.match_index

    def _deliver(self, payload: bytes, name: str) -> None:
        if name in self._addresses:
            with contextlib.suppress(BlockingIOError):
                self._sockets[name].sendto(payload, self._addresses[name])
