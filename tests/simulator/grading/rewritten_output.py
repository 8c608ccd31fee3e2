"""Maelstrom nodes whose output a test changes."""

import json

from tests.simulator.grading.maelstrom import MaelstromNode


def rewriting(change):
    """Return a node whose output lines pass through `change`, as objects."""

    class Rewriting(MaelstromNode):
        def step(self, now, line):
            lines = [change(json.loads(each)) for each in super().step(now, line)]
            return [each if isinstance(each, bytes) else json.dumps(each).encode() for each in lines]

    return Rewriting


def with_body(kind, **fields):
    return lambda line: {**line, "body": {**line["body"], **fields}} if line["body"]["type"] == kind else line
