# `tell` accepts the type of the actor's `on_receive`; `ask` and `proxy` are errors, because actors never wait.
from threading import Event
from typing import Any, Generic, Literal, Protocol, TypeVar, overload

from pykka import Future
from pykka._actor import ActorInbox
from typing_extensions import deprecated

__all__ = ["ActorRef"]

_A_co = TypeVar("_A_co", covariant=True)  # as a type parameter, it would be inferred as invariant

class _Receives[M](Protocol):
    def on_receive(self, message: M) -> object: ...

class ActorRef(Generic[_A_co]):
    actor_class: type[_A_co]
    actor_urn: str
    actor_inbox: ActorInbox
    actor_stopped: Event
    def __init__(self, actor: _A_co) -> None: ...
    def is_alive(self) -> bool: ...
    def tell[M](self: ActorRef[_Receives[M]], message: M) -> None: ...
    @deprecated("actors never wait: use tell(), and send the reply as a message")
    def ask(self, message: Any, *, block: bool = True, timeout: float | None = None) -> Any: ...
    @deprecated("proxies are untyped: use tell()")
    def proxy(self) -> Any: ...
    @overload
    def stop(self, *, block: Literal[True], timeout: float | None = None) -> bool: ...
    @overload
    def stop(self, *, block: Literal[False], timeout: float | None = None) -> Future[bool]: ...
    @overload
    def stop(self, *, block: bool = True, timeout: float | None = None) -> bool | Future[bool]: ...
