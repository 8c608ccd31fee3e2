"""The base class of all actors: a `pykka.ThreadingActor` whose failure stops the node.

A check that must also run under `python -O` uses `raise AssertionError`; a plain `assert` narrows a type for mypy.
These failures do not stop the node:

- A bug in a Redis command undoes that request, and its client gets an error. So does a bug in a read-only command
  of the gateway. A reply that cannot be encoded closes its connection. The fuzzer fails on all of these.
- A malformed message from a peer is recorded and dropped. A malformed Redis request gets an error.
- A failed connection attempt, certificate reload, trail write, backup, invitation or metrics request is only logged.

Other code sees an actor's state through *readings*, which the trail does not record: `StoreReadings`,
`GatewayReadings`, `raft_status` for Consensus, and the verdicts that `Health` passes to its port `Host`. Monitoring,
backups, administration, the scrub and the sockets' limits use them. Some are live objects, which only convention keeps
read-only: the keyspace, and the users by which backups and the console check logins. If an actor must decide by a
reading, it gets the value in a message, such as `Sampled` or `ProgressSampled`.
"""

from collections.abc import Callable
from types import TracebackType
from typing import TYPE_CHECKING, ClassVar, Self, override

from actors.runtime.pykka_internals import ManagedActor

if TYPE_CHECKING:
    from actors.runtime.typed_ref import TypedRef


class Actor(ManagedActor):
    """An actor whose `on_receive` handles the messages in its mailbox one at a time.

    An actor is a deterministic function of its constructor arguments and its messages, in order: it reads no clock,
    unseeded randomness or environment. Its only effects are messages to other actors and calls to ports.
    "Rules for actors" in `docs/architecture.md` lists the exceptions.
    """

    use_daemon_thread: ClassVar[bool] = True

    if TYPE_CHECKING:

        @classmethod
        @override
        def start[**P, A: Actor](cls: Callable[P, A], /, *args: P.args, **kwargs: P.kwargs) -> TypedRef[A]:
            """Create the actor with the arguments of its constructor, and start its thread."""

        @property
        @override
        def actor_ref(self) -> TypedRef[Self]:
            """The actor's reference, which accepts only the messages of `on_receive`."""

    @override
    def on_failure(
        self,
        exception_type: type[BaseException] | None,
        exception_value: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        """Stop the node on any exception (Raft assumes fail-stop): an actor restarted alone would forget its vote."""
        super().on_failure(exception_type, exception_value, traceback)
        self.stop_node(exception_value)
