"""Conversations of several clients, with a virtual cluster or a real Redis, one step at a time."""

import shlex
import socket
from pathlib import Path

from client_failover.frames import ReplySplitter, encode
from tests.client_failover.application import SessionStage
from tests.conversations.stage import PlainClient
from tests.kvstore.commands.reference import replies

SETTLE_S = 0.25
"""Virtual seconds in which every follower applies an entry."""


def plain(reply):
    """Return a parsed reply as text, numbers, lists and None; an error as its text after a dash."""
    kind, value = reply
    if isinstance(value, tuple):
        return [plain(each) for each in value]
    if kind == "_" or value is None:
        return None
    return int(value) if kind == ":" else "-" * (kind == "-") + value.decode("latin-1")


def decoded(frames) -> list:
    return [plain(each) for each in replies(b"".join(frames))]


def requests_in(lines: str) -> list[list[str]]:
    """Parse commands that are separated by semicolons."""
    return [shlex.split(line) for line in lines.split(";")]


class Talk:
    """Named clients of one virtual node. A client connects when it is first used."""

    def __init__(self, stage: SessionStage | None = None, *, at_leader: bool = False) -> None:
        self.stage = stage or SessionStage()
        self.node = self.stage.leader().name if at_leader else self.stage.followers[0]
        self.clients: dict[str, PlainClient] = {}

    def client(self, name: str, node: str | None = None) -> PlainClient:
        if name not in self.clients:
            self.clients[name] = PlainClient(self.stage, node or self.node)
        return self.clients[name]

    def send(self, name: str, lines: str) -> None:
        self.client(name).submit(*requests_in(lines))

    def frames(self, name: str) -> list[bytes]:
        """Return and forget what a client has received."""
        client = self.client(name)
        frames, client.frames = client.frames, []
        return frames

    def heard(self, name: str) -> list:
        return decoded(self.frames(name))

    def step(self, name: str, lines: str) -> dict[str, list[bytes]]:
        """Send a pipeline, and return all that each client receives as a result."""
        self.send(name, lines)
        self.stage.cluster.run(SETTLE_S)
        return {each: self.frames(each) for each in self.clients}

    def say(self, name: str, lines: str) -> dict[str, list]:
        """Like `step`, but decoded, and without the clients that receive nothing."""
        return {each: decoded(frames) for each, frames in self.step(name, lines).items() if frames}

    def close(self, name: str) -> None:
        self.clients.pop(name).leave()


class RealTalk:
    """The same interface for a Redis server."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.clients: dict[str, socket.socket] = {}

    def client(self, name: str) -> socket.socket:
        if name not in self.clients:
            self.clients[name] = client = socket.socket(socket.AF_UNIX)
            client.settimeout(60)
            client.connect(str(self._path))
        return self.clients[name]

    def _until_ping(self, name: str, data: bytes = b"") -> list[bytes]:
        client, splitter, frames = self.client(name), ReplySplitter(), []
        client.sendall(data + encode(["PING", "barrier"]))
        while not any(b"barrier" in frame for frame in frames):
            frames += splitter.feed(client.recv(2**16))
        assert not splitter.buffer
        return [frame for frame in frames if b"barrier" not in frame]

    def step(self, name: str, lines: str) -> dict[str, list[bytes]]:
        """Send a pipeline. Redis sends its invalidations before it reads the next PING of any client."""
        own = self._until_ping(name, b"".join(map(encode, requests_in(lines))))
        return {each: own * (each == name) + self._until_ping(each) for each in self.clients}

    def close(self, name: str) -> None:
        client = self.clients.pop(name)
        client.sendall(encode(["QUIT"]))
        while client.recv(2**16):
            pass
        client.close()
