"""The fixture replicas as Maelstrom nodes. As a process: `python -m MODULE [--mistake=NAME] [--SWITCH ...]`."""

import json
import math
import os
import select
import sys
import time
from random import Random

from tests.simulator.grading.base import EVERYBODY, NOBODY, disk_of_process
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.mutants import mistaken

_HEADER = ("src", "dst", "leader")


class MaelstromNode:
    """Translates for a replica of the class `DESIGN`, whose messages lose their field `leader`.

    A follower forwards a request unchanged, as Maelstrom's tutorial does; with the switch `refuse`, it replies 11.
    """

    DESIGN = Figure2

    def __init__(self, name, others, switches, rng, now, disk):
        self.switches, self.rng, self.disk = switches, rng, disk
        self.replica, self.requests = None, {}

    @property
    def due(self):
        return math.inf if self.replica is None else self.replica.due

    def step(self, now, line):
        if line is None:
            return [] if self.replica is None else self.translate(self.replica.step(now, None))
        message = json.loads(line)
        body = message["body"]
        if body["type"] == "init":
            name, switches = body["node_id"], [each for each in self.switches if each != "refuse"]
            others = [each for each in body["node_ids"] if each != name]
            self.replica = self.DESIGN(name, others, switches, self.rng, now, self.disk)
            return [self.line(message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})]
        if body["type"] == "cas" and not hasattr(self.DESIGN, "execute"):
            return [self.line(message["src"], {"type": "error", "code": 10, "in_reply_to": body["msg_id"]})]
        if body["type"] in {"read", "write", "cas"}:
            body = self.request(message)
        inner = {"src": message["src"], "dst": message["dest"], **body}
        return self.translate(self.replica.step(now, json.dumps(inner)))

    def request(self, message):
        body = message["body"]
        mid = f"{message['src']} {body['type']} {body['msg_id']}"
        self.requests[mid] = message
        names = {"key": "key", "value": "value", "to": "value", "from": "expected"}
        fields = {names[name]: value for name, value in body.items() if name in names}
        return {"type": "get" if body["type"] == "read" else "put", "MID": mid, **fields}

    def translate(self, sent):
        lines = []
        for message in map(json.loads, sent):
            if "MID" in message:
                lines.append(self.reply(message))
            elif message["type"] != "hello":
                body = {name: value for name, value in message.items() if name not in _HEADER}
                peers = self.replica.others if message["dst"] == EVERYBODY else [message["dst"]]
                lines += [self.line(peer, body) for peer in peers]
        return lines

    def reply(self, message):
        client, kind, number = message["MID"].split()
        if message["type"] == "redirect":
            if message["leader"] not in {NOBODY, self.replica.name} and "refuse" not in self.switches:
                return json.dumps({**self.requests[message["MID"]], "dest": message["leader"]}).encode()
            body = {"type": "error", "code": 11}
        elif kind != "write" and message["value"] == "":
            body = {"type": "error", "code": 20}
        elif message["type"] == "fail":
            body = {"type": "error", "code": 22}
        else:
            body = {"type": f"{kind}_ok", **({"value": message["value"]} if kind == "read" else {})}
        return self.line(client, {**body, "in_reply_to": int(number)})

    def line(self, dest, body):
        return json.dumps({"src": self.replica.name, "dest": dest, "body": body}).encode()


def as_maelstrom(design):
    """Return the Maelstrom node around a replica class."""
    return type(f"Maelstrom{design.__name__}", (MaelstromNode,), {"DESIGN": design})


def main():
    switches = [each.removeprefix("--") for each in sys.argv[1:]]
    has_mistake = switches and switches[0].startswith("mistake=")
    design = mistaken(switches.pop(0).removeprefix("mistake=")) if has_mistake else Figure2
    node, begun = as_maelstrom(design)("", [], switches, Random(), 0.0, disk_of_process()), b""
    while True:
        lines = [None]
        if select.select([0], [], [], min(max(node.due - time.monotonic(), 0), 1))[0]:
            if not (chunk := os.read(0, 65_536)):
                return
            *lines, begun = (begun + chunk).split(b"\n")
        for line in lines:
            sys.stdout.buffer.writelines(each + b"\n" for each in node.step(time.monotonic(), line))
            sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
