"""The messages that replicas dropped as impossible, or could not use. A drop does not show which side is wrong."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final

from audit.reading.records import Event, Located
from util.terminal import as_line
from util.wording import counted

RULE_ID: Final = "no-impossible-messages"
"""The ID of the simulator's rule, which applies unless a scenario forges messages."""

ANSWERS_ANOTHER_TERM: Final = "it answers what was never sent"
"""The one reason for dropping a message as impossible that need not indicate a bug.

A reply to a message of an earlier term carries the current term, so it seems to answer something never sent.
"""

_IMPOSSIBLE: Final = "dropped as impossible"
_PERHAPS_LATE: Final = "dropped as impossible (harmless only for a late reply to an earlier term)"


DROPS: Final = frozenset({"message.impossible", "datagram.rejected"})
"""The events with which Consensus and the socket reader drop a message."""


def impossible_drop(receiver: str, event: str, fields: Mapping[str, object]) -> str:
    """Describe one of the `DROPS` if only a bug or a forged message explains it; otherwise return ''."""
    field = fields.get
    if event == "message.impossible":
        return "" if field("reason") == ANSWERS_ANOTHER_TERM else _describe_contradiction(receiver, fields)
    if field("peer") is None:  # a client has sent it, or the network has damaged it
        return ""
    what = f"{field('type')} of {field('peer')} as {field('reason')}: {field('detail')} (at {field('where')})"
    return f"{receiver} drops {what}. The checksum fits, so {field('peer')} sent a wrong message"


def _describe_contradiction(receiver: str, fields: Mapping[str, object]) -> str:
    sender = fields.get("peer")
    causes = f"Either {sender} sent a wrong message, or the state of {receiver} is wrong"
    return f"{receiver} drops {fields.get('type')} of {sender}: {fields.get('reason')}. {causes}"


class DroppedMessages:
    """Observer that counts the drops of each kind, and keeps the first of each."""

    def __init__(self) -> None:
        self._counts: Final = Counter[str]()
        self._first: Final[dict[str, str]] = {}

    def observe(self, located: Located, /) -> None:
        """Count the record if it is a drop."""
        event = located.record
        if not isinstance(event, Event):
            return
        field = event.fields.get
        match event.event:
            case name if name in DROPS and (text := impossible_drop(event.node, name, event.fields)):
                kind = _IMPOSSIBLE
            case "message.impossible":
                kind, text = _PERHAPS_LATE, _describe_contradiction(event.node, event.fields)
            case "datagram.rejected":
                kind, text = "dropped as invalid", f"{field('reason')} at {field('where')}: {field('detail')}"
            case "datagram.unsent":
                kind, text = "could not be sent", f"{field('type')} to {field('dst')}: {field('error')}"
            case _:
                return
        self._counts[kind] += 1
        self._first.setdefault(kind, as_line(f"{located.place}: {text}"))

    def ended(self, located: Located, /) -> None:
        """Ignore the end of a trail."""

    @property
    def total(self) -> int:
        """The number of all drops."""
        return self._counts.total()

    @property
    def impossible(self) -> str:
        """A sentence on the drops that only a bug or a forged message explains; empty if there is none."""
        return f"[{RULE_ID}] {self._sentence(_IMPOSSIBLE)}" if _IMPOSSIBLE in self._first else ""

    def others(self) -> Iterator[str]:
        """Yield a sentence on each other kind of drop."""
        return (self._sentence(kind) for kind in self._first if kind != _IMPOSSIBLE)

    def _sentence(self, kind: str) -> str:
        return f"{counted(self._counts[kind], 'message')} {kind}, first at {self._first[kind]}."
