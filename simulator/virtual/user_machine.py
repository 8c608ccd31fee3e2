"""The check of a user's machine in a virtual run, against a single copy that executes each command first."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, Final

from msgspec import convert

from actors.machines.machine import Machine
from actors.runtime.interface import Handler
from actors.state_machine import StateMachine
from audit.rules.model.facts import LoggedWrite
from audit.rules.model.single_copy import Deduplication, Evidence, Reply, contradiction, difference
from messages.state_machine import Read
from messages.wire import MachineQuery
from simulator.clients.requests import Content, machine_content
from simulator.virtual.checked_copy import CAUSES, Call, CheckedCopy, Fault, Invariant, Listener, outline_of
from simulator.virtual.class_attributes import Sampling
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node

SOUND: Final = "a machine behaves as a single copy of it does"


class UserMachine:
    """Checks the state after each message to a state machine, and the replies at the end.

    `draw` makes a request from the snapshot of the committed state.
    """

    def __init__(
        self,
        machine: Machine,
        invariants: Sequence[Invariant[Any]] = (),
        draw: Callable[[str], Call] | None = None,
        listener: Listener | None = None,
        sampling: Sampling | None = None,
    ) -> None:
        self.machine: Final = machine
        self.draw: Final[Callable[[], Content] | None] = draw and (lambda: machine_content(*draw(self._copy.snapshot)))
        self.failure: tuple[Fault, list[Call]] | None = None
        """The fault that the single copy has shown by itself, with the requests that lead to it."""
        self._copy: Final[CheckedCopy] = CheckedCopy(machine, invariants, listener, sampling)
        self._deduplication: Final = Deduplication()
        self._log: Final[list[LoggedWrite | None]] = []
        self._commands: Final[dict[int, Call]] = {}
        """The executed commands by their log index."""
        self._snapshots: Final = [self._copy.snapshot]
        self._states: Final = [self._copy.outline]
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

    def _fail(self, fault: Fault, index: int, *query: Call) -> str:
        self.failure = fault, [*(call for at, call in self._commands.items() if at <= index), *query]
        return fault.text

    def _faults_of_commands(self) -> Iterator[str]:
        for index, entry in enumerate(self._world.monitor.entries[len(self._log) :], len(self._log) + 1):
            write = convert(entry.write, LoggedWrite, from_attributes=True) if entry.write else None
            self._log.append(write)
            fault = self._copy.check_start() if index == 1 else None
            if fault is None and write is not None and self._deduplication.admits(index, write):
                self._commands[index] = Call("command", write.key, write.value)
                fault = self._copy.execute(self._commands[index])
            if fault is not None:
                yield self._fail(fault, index)
            self._snapshots.append(self._copy.snapshot)
            self._states.append(self._copy.outline)

    def _faults_of_queries(self, message: Read, index: int) -> Iterator[str]:
        for each in message.requests:
            assert isinstance(each, MachineQuery), "a get has reached a user's machine"
            query = Call("query", each.name, each.arguments)
            if (fault := self._copy.query(query, self._snapshots[index])) is not None:
                yield self._fail(fault, index, query)

    def _differences(self, node: Node) -> Iterator[str]:
        assert isinstance(node.state_machine, StateMachine), "a user's machine runs in a store"
        index = node.last_applied
        if (theirs := outline_of(self.machine, node.state_machine.state)) != self._states[index]:
            yield f"after entry {index}, {node.name} has {difference(theirs, self._states[index])}. {CAUSES}"

    def conclude(self) -> None:
        """Check the replies that the clients have got."""
        self._report(self._faults_of_commands())
        self._report(self._wrong_replies())

    def _wrong_replies(self) -> Iterator[str]:
        if (found := contradiction(self.machine, self.evidence())) is not None:
            yield f"{found}. {CAUSES}"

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
