"""A user's machine as the page shows it: a form for each request, and the state of each node."""

from dataclasses import MISSING, fields
from typing import Final

from actors.machines.errors import MachineError
from actors.machines.machine import Machine
from actors.state_machine import StateMachine
from simulator.manual.field_types import field_types
from simulator.virtual.world.node import Node

_STATE_CHARACTERS_MAX: Final = 2000


def forms(machine: Machine) -> list[dict[str, object]]:
    """Return the name of each request, with its fields."""
    return [{"name": name, "fields": _inputs(each.cls)} for name, each in machine.requests.items()]


def _inputs(cls: type) -> list[dict[str, object]]:
    types = field_types(cls)
    return [
        {
            "name": each.name,
            "type": types[each.name].name,
            "choices": types[each.name].choices,
            "optional": each.default is not MISSING or each.default_factory is not MISSING,
        }
        for each in fields(cls)
    ]


def state_text(machine: Machine, node: Node) -> str:
    """Return the JSON of a live node's state, or the reason why it has none."""
    assert isinstance(node.state_machine, StateMachine), "a user's machine runs in a store"
    try:
        text = machine.outline(node.state_machine.state)
    except MachineError as error:
        text = str(error)
    return text if len(text) <= _STATE_CHARACTERS_MAX else f"{text[:_STATE_CHARACTERS_MAX]}…"
