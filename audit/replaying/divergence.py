"""A mismatch between a replica's trail and its replay, and the phrases used to report it."""

from dataclasses import dataclass

from audit.reading.records import Did, Located, Took
from audit.replaying.replay import PortCall, SentMessage
from messages.recorded_names import class_name


@dataclass(frozen=True, slots=True, kw_only=True)
class Divergence:
    """The first mismatch between a replica's trail and the replay of its actors.

    `at` is the record that reveals the mismatch. `handling` is the delivery that the actor handled differently, or None
    if the record itself is invalid and no actor is at fault. `expected` is what the replay did, and so expected to find
    in the trail; `got` is what was recorded. The JSON report has the same two keys.
    """

    node: str
    at: Located
    handling: Located | None
    expected: str
    got: str

    @property
    def guilty(self) -> str:
        """Report text that names the diverging actor and the delivery that it handled differently."""
        took = self.blamed.record
        if not isinstance(took, Took):
            return f"an invalid record of {self.node}"
        return f"{took.actor} of {self.node}, delivery {took.n} ({class_name(took.type)})"

    @property
    def blamed(self) -> Located:
        """The record at which the divergence originated; it may only have become visible in a later record."""
        return self.at if self.handling is None else self.handling


def describe_delivery(took: Took) -> str:
    """Format a recorded delivery: the receiving actor, the message class and its JSON."""
    return f"{took.actor} received {class_name(took.type)} {bytes(took.message).decode()}"


def describe_send(sender: str, n: int, told: SentMessage | Took) -> str:
    """Format a message that actor `sender` sends to another actor while handling its delivery number `n`."""
    to = told.to if isinstance(told, SentMessage) else told.actor
    return f"{sender}, in its delivery {n}, sends {to} {class_name(told.type)} {bytes(told.message).decode()}"


def describe_port_call(actor: str, acted: PortCall) -> str:
    """Format a port call (datagram, storage or timer) that an actor makes during replay."""
    return f"{actor} calls {acted.port}.{acted.call} {acted.value.decode()}"


def describe_recorded_call(did: Did) -> str:
    """Format a port call (datagram, storage or timer) that is recorded in the trail."""
    return f"{did.actor} calls {did.port}.{did.call} {bytes(did.value).decode()}"
