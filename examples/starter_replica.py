#!/usr/bin/env python3
"""A starter for your own Raft replica: the I/O of the simulator protocol (docs/contract.md), and none of Raft."""

import json
import select
import socket
import sys
import time
from typing import Any

EVERYBODY = NOBODY = "FFFF"


class Replica:
    """One replica. Add your state to `__init__`, and your logic to `on_timer` and `on_message`."""

    def __init__(self, port: int, name: str, peers: list[str]) -> None:
        self.name, self.peers = name, peers
        self.leader = NOBODY  # every message carries it; a leader must name itself
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.connect(("127.0.0.1", port))
        self.set_timer(2.0)  # the peers may still be starting

    def on_timer(self) -> None:
        """Called once when the timer expires: the place to start an election, or to send heartbeats."""

    def on_message(self, message: dict[str, Any]) -> None:
        """Called for each message of a client ('get' or 'put') or of a peer (any type that you define)."""
        if message["type"] in {"get", "put"}:
            self.reply(message, "fail")

    def set_timer(self, seconds: float) -> None:
        """Start the timer, or move it."""
        self.due = time.monotonic() + seconds

    def send(self, dst: str, kind: str, **fields: object) -> None:
        """Send a message to a peer, a client or EVERYBODY. It must fit in 65,507 bytes."""
        message = {"src": self.name, "dst": dst, "leader": self.leader, "type": kind, **fields}
        self.socket.send(json.dumps(message).encode())

    def reply(self, request: dict[str, Any], kind: str, **fields: object) -> None:
        """Reply to a client with 'ok' (and `value=...` for a get), 'redirect' or 'fail'."""
        self.send(request["src"], kind, MID=request["MID"], **fields)

    def run(self) -> None:
        """Say hello, and then handle messages and the timer until the process is stopped."""
        self.send(EVERYBODY, "hello")
        while True:
            if select.select([self.socket], [], [], min(max(self.due - time.monotonic(), 0), 1))[0]:
                self.on_message(json.loads(self.socket.recv(65_535)))
            if time.monotonic() >= self.due:
                self.due = float("inf")
                self.on_timer()


if __name__ == "__main__":
    Replica(int(sys.argv[1]), sys.argv[2], sys.argv[3:]).run()
