"""The user's machine of a trail. A trail is data, so it never decides by itself which code is imported."""

import os
from bdb import BdbQuit
from collections.abc import Callable
from contextlib import suppress
from typing import override

from msgspec import UNSET

from actors.machine_crashes import Crash, crash_of
from actors.machines.errors import MachineError
from actors.machines.machine import VARIABLE, Kind, Machine, machine_from
from audit.reading.records import Opened


class ReplayedMachine(Machine):
    """The current code of a machine, under the digest of the recorded code, so that the recorded log fits it."""

    def __init__(self, machine: Machine, digest: str) -> None:
        super().__init__(machine.cls, as_in_2_1=machine.as_in_2_1)
        self.digest = digest  # type: ignore[misc]  # final everywhere but in a replay
        self.on_crash: Callable[[Crash, Exception], object] = lambda _crash, _error: None
        """Called at once after a request has crashed, while the state is as the request has left it."""

    @override
    def execute(
        self, state: object, kind: Kind, name: str, arguments: str, refusals: list[ValueError] | None = None
    ) -> tuple[str, Exception | None]:
        """Execute a request, and report a crash to `on_crash`."""
        outcome, error = super().execute(state, kind, name, arguments, refusals)
        if isinstance(error, BdbQuit):  # the user has left the debugger
            raise error
        if error is not None:
            self.on_crash(crash_of(self, kind, name, arguments, error), error)
        return outcome, error


def machine_in(opened: Opened) -> ReplayedMachine | None:
    """Return the machine that `RAFT_MACHINE` names, or None for the key-value map. Raises MachineError."""
    if opened.machine is UNSET:
        return None
    name, _, digest = opened.machine.partition("@")
    if (machine := machine_from(os.environ, digest)) is None:
        raise MachineError(f"it ran a user's machine; to import that, set {VARIABLE}={name!r}")
    if machine.cls.__qualname__ != name.partition(":")[2]:  # no edit, but another machine
        raise MachineError(f"it ran {opened.machine!r}, but {VARIABLE} has other code, {machine.label!r}")
    return ReplayedMachine(machine, digest)


def is_machine_edited(opened: Opened) -> bool:
    """Return True if `RAFT_MACHINE` names other code than the replica ran."""
    digest = "" if opened.machine is UNSET else opened.machine.partition("@")[2]
    with suppress(MachineError):  # a replay reports that
        if digest and (machine := machine_from(os.environ, digest)) is not None:
            return machine.digest != digest
    return False
