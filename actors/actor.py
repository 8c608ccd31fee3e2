"""The base class of all actors: a pykka actor with a fast mailbox, which stops the node on any exception."""

import queue
from collections.abc import Callable
from typing import TYPE_CHECKING, ClassVar, Never, Self

import pykka
from pykka._actor import ActorInbox
from pykka.messages import _ActorStop

if TYPE_CHECKING:
    from actors.runtime.typed_ref import TypedRef


class Actor(pykka.ThreadingActor):
    """An actor whose `on_receive` handles the messages in its mailbox one at a time.

    An actor is a deterministic function of its constructor arguments and its messages, in order: it reads no clock,
    unseeded randomness or environment. Its only effects are messages to other actors and calls to ports.
    """

    use_daemon_thread: ClassVar[bool] = True
    fail_stop: Callable[[BaseException], None] | None = None
    """Callback for a fatal exception, set by the runtime. It runs on the actor's thread before any further message."""

    has_failed = False
    """True if an exception has ended this actor's thread, or is about to."""

    if TYPE_CHECKING:

        @classmethod
        def start(cls, *args: object, **kwargs: object) -> TypedRef[Self]:
            """Create the actor and start its thread."""

        @property
        def actor_ref(self) -> TypedRef[Self]:
            """The actor's reference, which accepts only the messages of `on_receive`."""

    @staticmethod
    def _create_actor_inbox() -> ActorInbox:
        """Use a SimpleQueue as the mailbox, which costs a seventh of pykka's default Queue."""
        return queue.SimpleQueue()

    def _handle_receive(self, message: Never) -> object:
        """Stop the node on any exception (Raft assumes fail-stop): an actor restarted alone would forget its vote."""
        try:
            return self.on_receive(message) if type(message) is not _ActorStop else super()._handle_receive(message)
        except BaseException as error:
            self._fail(error)
            raise

    def _actor_loop(self) -> None:
        """Stop the node if the mailbox itself fails, too: the actor would receive no more messages."""
        try:
            super()._actor_loop()
        except BaseException as error:
            self._fail(error)
            raise

    def _fail(self, error: BaseException) -> None:
        self.has_failed = True
        if self.fail_stop is not None:
            self.fail_stop(error)
