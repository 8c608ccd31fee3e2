"""The exceptions of replicated objects."""

from typing import Final

_MODULE: Final = f"{__package__}.errors"
"""The module that exports them, and in which a caller of any release looks up the class of a method's exception."""


class ObjectError(Exception):
    """A call of a replicated object was refused or aborted, and changed nothing."""

    __module__ = _MODULE


class RemoteError(ObjectError):
    """A method raised an exception that cannot be rebuilt for the caller.

    Either the caller has not imported its class, or it is no `Exception`, or it has a value that cannot be sent. In the
    last case the error is also an instance of the original class, with a placeholder for that value.
    """

    __module__ = _MODULE
