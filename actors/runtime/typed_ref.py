"""The static type of a reference to one of the actors. Only type checkers import this module.

The stubs in `typings/pykka` apply only in a checkout. This type also checks messages in a project that has installed
the wheel, without changing the types of that project's own pykka actors.
"""

from typing import Any, Generic, Never, Protocol, TypeVar, override

import pykka

A_co = TypeVar("A_co", covariant=True)


class _Receives[M](Protocol):
    def on_receive(self, message: M) -> object: ...


class TypedRef(pykka.ActorRef[A_co], Generic[A_co]):  # noqa: UP046  # it would be inferred as invariant, like pykka's
    """A pykka reference whose `tell` accepts only the messages of the actor's `on_receive`."""

    @override
    def tell[M](self: TypedRef[_Receives[M]], message: M) -> None:
        """Put `message` into the actor's mailbox."""

    @override
    def ask(self, message: Never, **options: Any) -> Any:  # as in pykka
        """Accept no message, because actors never wait for a reply."""
