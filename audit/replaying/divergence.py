"""How a replica's trail can differ from what its actors do when they are run again, in words for people."""

from dataclasses import dataclass

from audit.reading.records import Did, Located, Took
from audit.replaying.replay import PortCall, SentMessage


@dataclass(frozen=True, slots=True, kw_only=True)
class Divergence:
    """The first place where a replica's trail is not what its actors do when they are run again.

    `at` is the record that shows it; `handling` is what the actor that is not as it should be took, and handled
    otherwise; None when no actor is to blame, but the record itself.
    """

    node: str
    at: Located
    handling: Located | None
    expected: str
    got: str

    @property
    def guilty(self) -> str:
        """The actor, and the message in whose handling it did something else."""
        took = self.blamed.record
        if not isinstance(took, Took):
            return f"no actor of {self.node}, but a record"
        return f"{took.actor} of {self.node}, delivery {took.n} ({took.type})"

    @property
    def blamed(self) -> Located:
        """The record with which it went wrong, which may have shown only later."""
        return self.at if self.handling is None else self.handling


def describe_delivery(took: Took) -> str:
    """An actor took a message."""
    return f"{took.actor} took {took.type} {bytes(took.message).decode()}"


def describe_send(teller: str, n: int, told: SentMessage | Took) -> str:
    """An actor tells another one something."""
    to = told.to if isinstance(told, SentMessage) else told.actor
    return f"{teller}, in its delivery {n}, tells {to} {told.type} {bytes(told.message).decode()}"


def describe_port_call(actor: str, acted: PortCall) -> str:
    """An actor does something through a port."""
    return f"{actor} does {acted.port}.{acted.call} {acted.value.decode()}"


def describe_recorded_call(did: Did) -> str:
    """The same, as the trail has it."""
    return f"{did.actor} does {did.port}.{did.call} {bytes(did.value).decode()}"
