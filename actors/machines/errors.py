"""The errors of a user's state machine."""


class MachineError(Exception):
    """A class is no valid machine, or a value, a request or stored data does not fit the machine."""


class RefusedError(ValueError):
    """A command or a query has raised ValueError, with this message, and has changed nothing."""
