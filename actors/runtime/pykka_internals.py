"""The only module that uses pykka's private names. `test_pykka_internals.py` reports when a new pykka changes them.

pykka has no public way to choose an actor's mailbox or thread, or to intercept its deliveries.
"""

import threading
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from types import TracebackType
from typing import Final, override

import pykka
from pykka._actor import ActorInbox
from pykka._envelope import Envelope
from pykka.messages import ProxyCall, ProxyGetAttr, ProxySetAttr, _ActorStop

from actors.runtime.interface import Interceptors

__all__ = ["STARTING", "ActorContext", "ActorInbox", "Envelope", "ManagedActor"]

_PYKKA_MESSAGES: Final = frozenset({_ActorStop, ProxyCall, ProxyGetAttr, ProxySetAttr})


@dataclass(frozen=True, slots=True, kw_only=True)
class ActorContext:
    """The name, mailbox, interceptors and failure callback that a runtime gives an actor."""

    name: str
    inbox: ActorInbox
    interceptors: Interceptors
    fail_stop: Callable[[BaseException], None]


STARTING: Final = ContextVar[ActorContext | None]("starting", default=None)
"""The context for the actor that `start()` is creating, since `start()` passes all its arguments to the constructor."""


class ManagedActor(pykka.ThreadingActor):
    """A pykka actor that a runtime can give an `ActorContext`. Without one, it behaves as any pykka actor does."""

    fail_stop: Callable[[BaseException], None] | None = None
    """The runtime's callback for a fatal exception."""
    actor_context: ActorContext | None = None
    has_failed = False
    """True if an exception has ended this actor, or is about to."""

    def __init__(self, *args: object, **kwargs: object) -> None:
        super().__init__(*args, **kwargs)
        if (context := STARTING.get()) is not None:
            STARTING.set(None)  # an actor that this one creates must not share its mailbox
            self.actor_attach(context)

    def stop_node(self, error: BaseException | None) -> None:
        """Pass the actor's first fatal exception to the runtime."""
        had_failed, self.has_failed = self.has_failed, True
        if not had_failed and self.fail_stop is not None and error is not None:
            self.fail_stop(error)

    def actor_attach(self, context: ActorContext) -> None:
        """Give the actor its context, before it starts."""
        self.actor_context, self.fail_stop = context, context.fail_stop
        self.actor_inbox = self.actor_ref.actor_inbox = context.inbox
        self.actor_handler = context.interceptors.around(context.name, self.on_receive)

    def actor_start_thread(self) -> None:
        """Start pykka's thread for an actor that `start()` did not create."""
        self._start_actor_loop()

    def actor_open(self, envelope: Envelope[object]) -> None:
        """Handle an envelope from an `ActorRef` on the calling thread, as pykka's loop does."""
        message, reply_to = envelope.message, envelope.reply_to
        if reply_to is None:
            if not self.actor_stopped.is_set():
                self._handle_receive(message)
            return
        try:
            reply_to.set(self._reply_to(message))
        except Exception:  # noqa: BLE001  # it is raised in the caller
            reply_to.set_exception()

    def _reply_to(self, message: object) -> object:
        if not self.actor_stopped.is_set():
            return self._handle_receive(message)
        if not isinstance(message, _ActorStop):
            raise pykka.ActorDeadError(f"{self.actor_ref} stopped before handling the message")
        return None

    def actor_fail(self, error: BaseException) -> None:
        """Call `on_failure`, and then end the actor.

        pykka skips that hook for `on_start`, `ask` and `SystemExit`. It also ends the actor first, so that a sender's
        `ActorDeadError` could be reported in place of the cause.
        """
        try:
            self.on_failure(type(error), error, error.__traceback__)
        finally:
            self._handle_failure(type(error), error, error.__traceback__)

    @override
    def _handle_failure(
        self,
        exception_type: type[BaseException] | None,
        exception_value: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        """Stop the node also after an exception in `on_stop`, or if an overridden `on_failure` has not done so."""
        if self.actor_context is not None:
            self.stop_node(exception_value)
        super()._handle_failure(exception_type, exception_value, traceback)

    @override
    def _actor_loop_setup(self) -> None:
        if self.actor_context is None:
            super()._actor_loop_setup()
            return
        threading.current_thread().name = self.actor_context.name
        try:
            self.on_start()
        except BaseException as error:  # noqa: BLE001  # it stops the node
            self.actor_fail(error)

    @override
    def _handle_receive(self, message: object) -> object:
        if self.actor_context is None or type(message) in _PYKKA_MESSAGES:
            return super()._handle_receive(message)
        try:
            return self.actor_handler(message)
        except BaseException as error:  # noqa: BLE001  # it stops the node
            self.actor_fail(error)
            return None
