"""The user's machine of a trail. A trail is data, so it never decides by itself which code is imported."""

import os

from msgspec import UNSET

from actors.machines.errors import MachineError
from actors.machines.machine import VARIABLE, Machine, machine_from
from audit.reading.records import Opened


def machine_in(opened: Opened) -> Machine | None:
    """Return the machine, or None for the key-value map. Raises MachineError unless `RAFT_MACHINE` has its code."""
    if opened.machine is UNSET:
        return None
    name, _, digest = opened.machine.partition("@")
    if (machine := machine_from(os.environ)) is None:
        raise MachineError(f"it ran a user's machine; to import that, set {VARIABLE}={name!r}")
    if machine.digest != digest:
        raise MachineError(f"it ran {opened.machine!r}, but {VARIABLE} has other code, {machine.label!r}")
    return machine
