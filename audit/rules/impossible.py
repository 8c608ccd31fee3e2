"""The messages that replicas dropped as impossible. A drop shows a disagreement, but not which side is wrong."""

from typing import Final

from audit.reading.records import Event, Located
from util.wording import counted

RULE_ID: Final = "no-impossible-messages"
"""The ID of the simulator's rule, which applies unless a scenario forges messages."""

ANSWERS_ANOTHER_TERM: Final = "it answers what was never sent"
"""The one reason for dropping a message as impossible that does not indicate a bug.

A reply to a message of an earlier term carries the current term, so it seems to answer something never sent.
"""


def describe_drop(receiver: str, kind: object, sender: object, reason: object) -> str:
    """Describe a drop, and name both replicas as its possible cause."""
    causes = f"Either {sender} sent a wrong message, or the state of {receiver} is wrong"
    return f"{receiver} drops {kind} of {sender}: {reason}. {causes}"


class ImpossibleMessages:
    """Observer that counts the drops, and keeps the first."""

    def __init__(self) -> None:
        self._count = 0
        self._first = ""

    def observe(self, located: Located, /) -> None:
        """Count the record if it is a drop."""
        event = located.record
        if isinstance(event, Event) and event.event == "message.impossible":
            kind, sender, reason = map(event.fields.get, ("type", "peer", "reason"))
            if reason != ANSWERS_ANOTHER_TERM:
                self._count += 1
                self._first = self._first or f"{located.place}: {describe_drop(event.node, kind, sender, reason)}"

    def ended(self, located: Located, /) -> None:
        """Ignore the end of a trail."""

    @property
    def sentence(self) -> str:
        """The number of drops and the first of them; empty if there is none."""
        return self._first and f"{counted(self._count, 'message')} dropped as impossible, first at {self._first}"
