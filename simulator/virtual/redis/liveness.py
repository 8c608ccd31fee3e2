"""Liveness check for Redis clients: after the last fault, every node must serve reads and writes correctly."""

from collections.abc import Callable, Iterable
from typing import Final

import hiredis

from messages.ids import NodeId
from simulator.virtual.redis.client import Client
from simulator.virtual.redis.dialogues import Dialogue
from simulator.virtual.redis.workloads.random_commands import COUNTERS, Command

SERVED_WITHIN_S: Final = 10.0
"""Maximum seconds after the last fault until all nodes serve clients.

Each node is probed with a read and then a write, and a lost request is retried or failed within 4 s.
"""

_QUESTIONS: Final[tuple[Command, ...]] = (("GET", COUNTERS[0]), ("INCR", COUNTERS[0]))
"""The probe commands. All nodes get the read first, because a write could wake a node that is otherwise stuck."""


class Liveness:
    """Probes each node until it replies without an error; `visitor` creates a client bound to one node."""

    def __init__(self, visitor: Callable[[NodeId], Client]) -> None:
        self._visitor: Final = visitor
        self._visitors: Final[dict[NodeId, Client]] = {}
        self._asked = 0
        self._unserved: set[NodeId] = set()

    def missing(self, nodes: Iterable[NodeId]) -> str | None:
        """Advance the probes, and describe the nodes that have not served the current one; return None if all have."""
        while not self._unserved and self._asked < len(_QUESTIONS):
            self._ask(tuple(nodes), _QUESTIONS[self._asked])
        return f"clients are not served by {' and '.join(sorted(self._unserved))}" if self._unserved else None

    def _ask(self, nodes: tuple[NodeId, ...], question: Command) -> None:
        self._asked += 1
        self._unserved.update(nodes)
        for name in nodes:
            if name not in self._visitors:
                self._visitors[name] = self._visitor(name)
            self._visitors[name].ask(self._dialogue(name, question))

    def _dialogue(self, name: NodeId, question: Command) -> Dialogue:
        answer: object = hiredis.ReplyError()
        while isinstance(answer, hiredis.ReplyError):
            (answer,) = yield (question,)
        self._unserved.discard(name)
