"""A minimal, lossless network for a few real replicas, with one socket for each."""

import json
import selectors
import subprocess
import time
from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import Final

from actors.runtime.udp import bound_socket
from tests.end_to_end.launch import GENEROUS_S, NODE, PLAIN, Message

CLIENT: Final = "0015"

QUICK: Final = {
    "RAFT_START_WAIT_MS": "300",
    "RAFT_START_WAIT_PER_PEER_MS": "0",
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "150",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "300",
    "RAFT_HEARTBEAT_MS": "40",
}
"""Elections at once: all replicas say hello before anything is routed."""

PATIENCE_S: Final = 0.2
"""Timeout for one replica, before another is tried."""


class SmallHub:
    """Starts the replicas `ids`, routes their messages, and keeps what they answer to the one client."""

    def __init__(self, directory: Path, ids: tuple[str, ...], environment: Mapping[str, str] | None = None) -> None:
        self._directory: Final = directory
        self._environment: Final = {**PLAIN, **QUICK, **(environment or {})}
        self.answers: list[Message] = []
        self._sockets: Final = {name: bound_socket() for name in ids}
        self._ports: Final[dict[str, tuple[str, int]]] = {}
        self._loaded: Final[set[str]] = set()
        """The replicas that have sent more than their hello, which precedes their actors and their trail."""
        self._selector: Final = selectors.DefaultSelector()
        for name, port in self._sockets.items():
            self._selector.register(port, selectors.EVENT_READ, name)
        self._asked = ids[0]
        self.processes: Final = {name: self._start(name) for name in ids}

    def _start(self, name: str) -> subprocess.Popen[bytes]:
        port = str(self._sockets[name].getsockname()[1])
        others = [other for other in self._sockets if other != name]
        return subprocess.Popen([str(NODE), port, name, *others], cwd=self._directory, env=self._environment)

    def __enter__(self) -> SmallHub:
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait(GENEROUS_S)
        for port in self._sockets.values():
            port.close()
        self._selector.close()

    def request(self, replica: str, kind: str, mid: str, **fields: str) -> Message:
        """Send a client's request, route until it is answered, and give the answer."""
        message = {"src": CLIENT, "dst": replica, "leader": "FFFF", "type": kind, "MID": mid, **fields}
        self._until_all_have_said_hello()
        self._deliver(json.dumps(message).encode(), replica)
        return self._until_answered(mid)

    def follow(self, replica: str, kind: str, mid: str, **fields: str) -> Message:
        """The same, and ask anew where the answer redirects to, as clients do."""
        answer = self.request(replica, kind, mid, **fields)
        while answer["type"] == "redirect":
            mid += "'"
            leader = str(answer["leader"])
            answer = self.request(leader if leader in self._sockets else replica, kind, mid, **fields)
        return answer

    def kill(self, replica: str) -> None:
        """End a replica for good."""
        self.processes[replica].kill()
        self.processes[replica].wait(GENEROUS_S)

    def stop(self) -> None:
        """Stop all replicas with SIGTERM, so that their trails are complete."""
        deadline = time.monotonic() + GENEROUS_S
        while len(self._loaded) < len(self._sockets):
            assert time.monotonic() < deadline, "a replica sent only its hello"
            self._route()
        for process in self.processes.values():
            process.terminate()
        assert not any(process.wait(GENEROUS_S) for process in self.processes.values())

    def restart(self, *replicas: str) -> None:
        """End them as a power cut would, all at once, start them again, and wait until they say so."""
        for replica in replicas:
            self.kill(replica)
            del self._ports[replica]
            self._loaded.discard(replica)
        for replica in replicas:
            self.processes[replica] = self._start(replica)
        self._until_all_have_said_hello()

    def insist(self, kind: str, mid: str, *, within_s: float, **fields: str) -> Message | None:
        """Retry until a replica replies `ok`, for at most `within_s`, starting with the last one that did."""
        deadline = time.monotonic() + within_s
        for attempt in count():
            message = {"src": CLIENT, "dst": self._asked, "leader": "FFFF", "type": kind, "MID": f"{mid}.{attempt}"}
            self._deliver(json.dumps(message | fields).encode(), self._asked)
            answer = self._answer_to(mid, min(time.monotonic() + PATIENCE_S, deadline))
            if answer is not None and answer["type"] == "ok":
                return answer
            if time.monotonic() >= deadline:
                break
            names = tuple(self._sockets)
            leader = None if answer is None else str(answer["leader"])
            self._asked = leader if leader in names else names[(names.index(self._asked) + 1) % len(names)]
        return None

    def _answer_to(self, mid: str, deadline: float) -> Message | None:
        """The next answer to any attempt."""
        seen = len(self.answers)
        while time.monotonic() < deadline:
            self._route()
            for answer in self.answers[seen:]:
                if str(answer["MID"]).startswith(f"{mid}."):
                    return answer
        return None

    def _until_all_have_said_hello(self) -> None:
        deadline = time.monotonic() + GENEROUS_S
        while len(self._ports) < len(self._sockets):
            assert time.monotonic() < deadline, "a replica never sent its hello"
            self._route()

    def _until_answered(self, mid: str) -> Message:
        deadline = time.monotonic() + GENEROUS_S
        while True:
            for answer in self.answers:
                if answer["MID"] == mid:
                    return answer
            assert time.monotonic() < deadline, f"{mid} is never answered"
            self._route()

    def _route(self) -> None:
        """Pass on what has come; what is for a replica goes out from that replica's own socket."""
        for key, _ in self._selector.select(0.1):
            datagram, address = self._sockets[str(key.data)].recvfrom(70_000)
            self._ports[str(key.data)] = address
            message = json.loads(datagram)
            if message["type"] != "hello":
                self._loaded.add(str(key.data))
            if message["dst"] == CLIENT:
                self.answers.append(message)
            elif message["dst"] == "FFFF":
                for name in self._sockets.keys() - {message["src"]}:
                    self._deliver(datagram, name)
            else:
                self._deliver(datagram, message["dst"])

    def _deliver(self, datagram: bytes, replica: str) -> None:
        """Deliver a datagram, unless its recipient has not sent hello yet."""
        if replica in self._ports:
            self._sockets[replica].sendto(datagram, self._ports[replica])
