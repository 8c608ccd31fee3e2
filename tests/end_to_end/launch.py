"""Replicas as real processes, with a UDP socket of the test as their network."""

import json
import os
import resource
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from actors.runtime.udp import bound_socket
from messages.codec import stamp_of, stamped

ROOT: Final = Path(__file__).resolve().parents[2]
NODE: Final = ROOT / "node.py"
IS_IN_PROJECT_ENVIRONMENT: Final = Path(sys.prefix).resolve() == (ROOT / ".venv").resolve()
_SYSTEM_PATH: Final = ["/usr/bin", "/bin"]
_OWN_PATH: Final = [str(Path(sys.executable).parent)]
PLAIN: Final = {
    "PATH": os.pathsep.join(_SYSTEM_PATH + _OWN_PATH if IS_IN_PROJECT_ENVIRONMENT else _OWN_PATH + _SYSTEM_PATH),
    "PYTHONPATH": os.environ.get("PYTHONPATH", ""),  # for `tests/like_macos`
}
"""A shell in which `node.py` must find `.venv` by itself. Any other environment is activated."""

GENEROUS_S: Final = 60.0
"""Timeout that only ends a hang."""

Message = dict[str, object]


PATIENT: Final = {"RAFT_ELECTION_TIMEOUT_MIN_MS": "60000", "RAFT_ELECTION_TIMEOUT_MAX_MS": "120000"}
"""Settings with which a replica starts no election during a test, however busy the machine is."""


class Launched:
    """A replica `0000` with the others `0001` and `0002`, started as a simulator does; ended with the `with` block."""

    def __init__(self, directory: Path, environment: Mapping[str, str], *, script: Path | None = None) -> None:
        self.directory = directory
        self.network = bound_socket()
        self.network.settimeout(GENEROUS_S)
        program = [str(NODE)] if script is None else [sys.executable, str(script)]
        self.process = subprocess.Popen(
            [*program, str(self.network.getsockname()[1]), "0000", "0001", "0002"],
            cwd=directory,
            env={**PLAIN, **environment},
            stdin=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
        )
        self._port = ("127.0.0.1", 0)

    def __enter__(self) -> Launched:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait(GENEROUS_S)
        assert self.process.stderr is not None
        self.process.stderr.close()
        self.network.close()

    def receive(self) -> bytes:
        """The next datagram that it sends; it can be written to afterwards."""
        datagram, self._port = self.network.recvfrom(70_000)
        return datagram

    def answer(self, kind: str) -> bytes:
        """The next datagram of that type: on a busy machine a replica may have begun a campaign meanwhile."""
        while json.loads(datagram := self.receive())["type"] != kind:
            pass
        return datagram

    def send(self, message: Message) -> None:
        """Route `message` to the replica after its hello, stamped with `clock`."""
        plain = json.dumps({name: value for name, value in message.items() if name != "clock"}).encode()
        is_stamped = message["type"] not in {"get", "put"}
        self.send_bytes(stamped(plain, int(str(message.get("clock", 1)))) if is_stamped else plain)

    def send_pre_vote(self) -> None:
        """Send a request that the replica answers at once, without a change of its state."""
        log = {"last_log_index": 0, "last_log_term": 0}
        self.send({"src": "0001", "dst": "0000", "leader": "FFFF", "type": "pre_vote", "term": 1, **log})

    def await_actors(self) -> None:
        """Wait for the hello, and then for the actors, which start later."""
        self.answer("hello")
        self.send_pre_vote()
        self.answer("pre_vote_reply")

    def send_bytes(self, datagram: bytes) -> None:
        """Route raw bytes to the replica."""
        self.network.sendto(datagram, self._port)

    def end(self, with_signal: signal.Signals) -> tuple[int, float]:
        """Its exit code, and the seconds that it took to be gone."""
        began = time.monotonic()
        self.process.send_signal(with_signal)
        code = self.process.wait(GENEROUS_S)
        return code, time.monotonic() - began

    def exit_code(self) -> int:
        """When it has ended by itself."""
        return self.process.wait(GENEROUS_S)

    def complaints(self) -> str:
        """Return its stderr, after it has exited."""
        assert self.process.stderr is not None
        return self.process.stderr.read().decode()

    def trail(self) -> list[Message]:
        """The records of its trail; there must be one file."""
        (file,) = self.directory.rglob("0000.jsonl")
        return [json.loads(line) for line in file.read_bytes().splitlines()]

    def events(self) -> list[Message]:
        """The named events of its trail."""
        return [record for record in self.trail() if record["record"] == "event"]


def said(datagram: bytes) -> Message:
    """Decode a replica's message, without its clock and checksum."""
    assert stamp_of(datagram) > 0, "it is stamped, and the checksum fits"
    message: Message = json.loads(datagram)
    return {name: value for name, value in message.items() if name not in {"clock", "crc"}}


def run(*arguments: str, environment: Mapping[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """A node that is expected to end at once: what it says, and its exit code."""
    return subprocess.run(
        [str(NODE), *arguments],
        env={**PLAIN, **(environment or {})},
        capture_output=True,
        text=True,
        check=False,
        timeout=GENEROUS_S,
    )


def cpu_s_of_children() -> float:
    """Return the CPU time of all child processes that have exited."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def closed_pipe() -> int:
    """The writing end of a pipe whose reader has gone."""
    reading, writing = os.pipe()
    os.close(reading)
    return writing
