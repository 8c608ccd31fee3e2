"""The attributes without an annotation in a machine's classes. They look like fields, but no snapshot holds them."""

from annotationlib import Format, get_annotations
from dataclasses import fields, is_dataclass
from functools import cache
from typing import NewType, TypeAliasType, get_args, get_origin, get_type_hints

from actors.machines.machine import Machine


def class_attributes(machine: Machine) -> dict[str, str]:
    """Return the `repr` of each such attribute by its name, as in `Store.values`."""
    return {
        f"{cls.__name__}.{name}": repr(value)
        for cls, annotated in _classes(machine).items()
        for name, value in vars(cls).items()
        if not (name.startswith("__") or name in annotated or hasattr(value, "__get__"))
    }


@cache
def _classes(machine: Machine) -> dict[type, frozenset[str]]:
    """Return the dataclasses of the state and requests, their bases and subclasses, and what each declares."""
    hints: list[object] = [machine.cls, *(each.cls for each in machine.requests.values())]
    classes: list[type] = []
    for hint in hints:  # the list grows
        held = [get_origin(hint), *get_args(hint)]
        if isinstance(hint, TypeAliasType):
            held = [hint.__value__]
        elif isinstance(hint, NewType):
            held = [hint.__supertype__]
        elif isinstance(hint, type) and is_dataclass(hint):
            classes += *hint.__mro__[:-1], *hint.__subclasses__()
            types = get_type_hints(hint)
            held = [types[each.name] for each in fields(hint)]
        hints.extend(each for each in held if each not in hints)
    return {
        cls: frozenset(name for base in cls.__mro__ for name in get_annotations(base, format=Format.FORWARDREF))
        for cls in classes
    }
