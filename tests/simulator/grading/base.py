"""The part that the fixture replicas share: their switches, and the process around them. It needs no other package."""

import json
import os
import select
import socket
import sys
import time
from pathlib import Path
from random import Random

EVERYBODY = NOBODY = "FFFF"


class MemoryDisk:
    """The saved state of a replica in simulated time. Entries are never changed in place, so a shallow copy will do."""

    def __init__(self):
        self.state = {}

    def read(self):
        return {**self.state, "log": list(self.state["log"])} if self.state else {}

    def write(self, state):
        self.state = {**state, "log": list(state["log"])}


class FileDisk(MemoryDisk):
    """The saved state of a process, in the directory `RAFT_DATA`."""

    def __init__(self, directory):
        self.path = Path(directory) / "state.json"
        self.state = json.loads(self.path.read_text()) if self.path.exists() else {}

    def write(self, state):
        if state != self.state:
            super().write(state)
            self.path.with_suffix(".new").write_text(json.dumps(state))
            self.path.with_suffix(".new").replace(self.path)


def disk_of_process():
    return FileDisk(os.environ["RAFT_DATA"]) if "RAFT_DATA" in os.environ else MemoryDisk()


class Replica:
    """A replica without I/O. `switches` are planted bugs and options; `timeout=0.3` sets the election timeout."""

    SWITCHES = frozenset()

    def __init__(self, name, others, switches, rng, now, disk):
        self.name, self.others, self.rng, self.now, self.disk = name, others, rng, now, disk
        self.switches = dict(each.partition("=")[::2] for each in switches)
        assert self.switches.keys() <= self.SWITCHES | {"timeout"}, switches
        self.timeout = float(self.switches.get("timeout", 0.4))
        self.majority = (len(others) + 1) // 2 + 1
        self.leader = NOBODY
        self.outbox = []
        self.due = now + 1 + self.election_timeout()
        self.send(EVERYBODY, "hello")

    def has(self, switch):
        return switch in self.switches

    def election_timeout(self):
        return self.timeout * (1 + self.rng.random())

    def send(self, dst, kind, **fields):
        self.outbox.append(json.dumps({"src": self.name, "dst": dst, "leader": self.leader, "type": kind, **fields}))

    def reply(self, request, kind, **fields):
        self.send(request["src"], kind, MID=request["MID"], **fields)

    def step(self, now, payload):
        """Handle one datagram, if any, and the timer; return the datagrams to send."""
        self.now = now
        if self.has("timer-first") and now >= self.due:
            self.tick()
        if payload is not None:
            self.receive(json.loads(payload))
        if now >= self.due:
            self.tick()
        sent, self.outbox = self.outbox, []
        return [each.encode() for each in sent]


def serve(design):
    """Run as a process: `python -m MODULE [--SWITCH ...] PORT ID OTHER ...`."""
    switches = [each[2:] for each in sys.argv[1:] if each.startswith("--")]
    port, name, *others = sys.argv[1 + len(switches) :]
    net = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    net.connect(("127.0.0.1", int(port)))
    replica, payload = design(name, others, switches, Random(), time.monotonic(), disk_of_process()), None
    while True:
        for each in replica.step(time.monotonic(), payload):
            net.send(each)
        readable, _, _ = select.select([net], [], [], max(replica.due - time.monotonic(), 0))
        payload = net.recv(65_535) if readable else None
