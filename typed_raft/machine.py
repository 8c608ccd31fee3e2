"""The types of the requests of your own state machine, and its errors. See `docs/tutorial-machine.md`.

A machine is plain dataclasses, which need not import this module or inherit from anything.
"""

from typing import Protocol

from actors.machines.errors import MachineError, RefusedError

__all__ = ["Command", "MachineError", "Query", "RefusedError"]


class Command[S, R](Protocol):
    """A dataclass that changes a state of type `S`, and has a result of type `R`."""

    def apply(self, state: S, /) -> R:
        """Change `state`, depending on nothing but it and this command. To refuse, raise ValueError first."""


class Query[S, R](Protocol):
    """A dataclass that reads a state of type `S`, and has a result of type `R`."""

    def query(self, state: S, /) -> R:
        """Return a result, and change nothing."""
