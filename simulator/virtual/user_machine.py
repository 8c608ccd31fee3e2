"""The check of a user's machine in a virtual run, against a single copy that executes each command first."""

import traceback
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import convert

from actors.machines.errors import MachineError
from actors.machines.machine import Machine
from actors.runtime.interface import Handler
from actors.state_machine import StateMachine
from audit.rules.model.facts import LoggedWrite
from audit.rules.model.single_copy import Evidence, Reply, SingleCopy, contradiction, difference, entry_text, excerpts
from messages.state_machine import Read
from messages.wire import MachineQuery
from simulator.clients.requests import Content
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node

SOUND: Final = "a machine behaves as a single copy of it does"

_CAUSES: Final = "A request may depend only on the state and on its own fields: not on a clock, `random` or a global"


class UserMachine:
    """Checks the state after each message to a state machine, and the replies at the end. `draw` makes requests.

    The copy is rebuilt from its snapshot after each command, which exposes anything that a snapshot would lose. A
    replica applies several commands at once, so a twin of the copy shows which of them is not deterministic.
    """

    def __init__(self, machine: Machine, draw: Callable[[], Content] | None = None) -> None:
        self.machine: Final = machine
        self.draw: Final = draw
        self._copy: Final = SingleCopy(machine)
        self._twin: Final = SingleCopy(machine)
        self._log: Final[list[LoggedWrite | None]] = []
        self._snapshots: Final = [machine.snapshot(self._copy.state)]
        self._states: Final = [machine.outline(self._copy.state)]
        """The copy's outline at each log index, from 0 on."""
        self._world: Environment

    def watch(self, node: Node) -> None:
        """Follow a process that is about to start."""
        self._world = node.world
        node.interceptors.add("state_machine", lambda handle: partial(self._take, node, handle))

    def _take(self, node: Node, handle: Handler, message: object) -> None:
        self._report(self._faults_of_commands())
        if isinstance(message, Read):
            self._report(self._faults_of_queries(message, node.last_applied))
        handle(message)
        self._report(self._differences(node))

    def _report(self, faults: Iterator[str]) -> None:
        monitor = self._world.monitor
        if not monitor.findings and (fault := next(faults, None)) is not None:
            monitor.report(SOUND, fault, "answers")

    def _faults_of_commands(self) -> Iterator[str]:
        for index, entry in enumerate(self._world.monitor.entries[len(self._log) :], len(self._log) + 1):
            write = convert(entry.write, LoggedWrite, from_attributes=True) if entry.write else None
            self._log.append(write)
            outcome, error = self._copy.apply(index, write)
            if error is not None:
                yield f"{entry_text(index, write)}{_raised(error)}"
            try:
                self._snapshots.append(self.machine.snapshot(self._copy.state))
                self._copy.state = self.machine.load(self._snapshots[-1])
                self._states.append(self.machine.outline(self._copy.state))
            except MachineError as error:
                yield f"after {entry_text(index, write)}, the state has no exact snapshot: {error}"
            again = self._twin.apply(index, write)[0] or "", _json(self.machine, self._twin.state)
            for what, first, second in zip(("outcome", "state"), (outcome or "", self._states[-1]), again, strict=True):
                if first != second:
                    shown = " and then ".join(excerpts(first, second))
                    yield f"{entry_text(index, write)} is not deterministic: it gives the {what} {shown}. {_CAUSES}"

    def _faults_of_queries(self, message: Read, index: int) -> Iterator[str]:
        for each in message.requests:
            assert isinstance(each, MachineQuery), "a get has reached a user's machine"
            state, query = self.machine.load(self._snapshots[index]), f"the query {each.name} {each.arguments:.80}"
            if (error := self.machine.execute(state, "query", each.name, each.arguments)[1]) is not None:
                yield f"{query}{_raised(error)}"
            try:
                if (after := self.machine.snapshot(state)) != self._snapshots[index]:
                    yield f"{query} changes the state from {' to '.join(excerpts(self._snapshots[index], after))}"
            except MachineError as error:
                yield f"{query} changes the state: {error}"

    def _differences(self, node: Node) -> Iterator[str]:
        assert isinstance(node.state_machine, StateMachine), "a user's machine runs in a store"
        index, theirs = node.last_applied, _json(self.machine, node.state_machine.state)
        if theirs != self._states[index]:
            yield f"after entry {index}, {node.name} has {difference(theirs, self._states[index])}. {_CAUSES}"

    def conclude(self) -> None:
        """Check the replies that the clients have got."""
        self._report(self._faults_of_commands())
        self._report(self._wrong_replies())

    def _wrong_replies(self) -> Iterator[str]:
        if (found := contradiction(self.machine, self.evidence())) is not None:
            yield f"{found}. {_CAUSES}"

    def evidence(self) -> Evidence:
        """Return the committed log, the replies as the clients have seen them, and the states."""
        replies = [
            Reply(
                replica=replica,
                client=each.request.client,
                mid=each.mid,
                kind="query" if each.request.kind == "get" else "command",
                name=each.request.key,
                arguments=each.request.value,
                asked_at=each.sent_at,
                answered_at=at,
                outcome=outcome,
            )
            for each in self._world.run.clients.attempts()
            for replica, at, outcome in each.outcomes
        ]
        committed_at = self._world.monitor.committed_at
        return Evidence(log=self._log, committed_at=committed_at, replies=replies, states=self._states)


def _json(machine: Machine, state: object) -> str:
    try:
        return machine.outline(state)
    except MachineError as error:
        return str(error)


def _raised(error: Exception) -> str:
    if isinstance(error, MachineError):
        return f": {error}"
    last = traceback.extract_tb(error.__traceback__)[-1]
    return f" raises {error!r} at {Path(last.filename).name}:{last.lineno}. To refuse a request, raise ValueError"
