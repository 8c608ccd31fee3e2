"""Request tracing for third-party replicas, which write no trail and use their own message formats."""

from collections.abc import Collection
from typing import Final

import msgspec

from audit.reading.network.carried import Carried, PrintedText
from audit.reading.records import Did, Record

_DISTINCTIVE_LENGTH_MIN: Final = 8
"""Minimum length, in characters, of a value that identifies its put. The simulator's clients write such values."""


class _Written(msgspec.Struct):
    value: object = ""


class ThirdPartyTrace:
    """Stateful filter that selects the client messages, peer messages and printed lines that mention a request.

    Some implementations resend their whole log repeatedly. So for each sender and receiver, only the first delivered
    message that mentions the request is selected, and the lost ones before it. A put is also recognized by its value,
    because some implementations do not replicate the MID.
    """

    def __init__(self) -> None:
        self._told: Final[set[tuple[str, str, str]]] = set()
        self._numbers: Final[set[int]] = set()
        self._values: Final[set[str]] = set()

    def has(self, record: Record, content: Carried | PrintedText, mids: Collection[str]) -> bool:
        """Return True if the record concerns one of the requests `mids`. Call it once for each record, in order."""
        if isinstance(content, PrintedText):
            return any(mid in content.text for mid in mids)
        if content.is_of_client:
            return content.mid in mids and self._knows(content)
        if not isinstance(record, Did):
            return content.number in self._numbers
        return self._sends(content, {*mids, *self._values})

    def _knows(self, message: Carried) -> bool:
        """Remember the value of a put if it is long enough to make a chance match unlikely. Always returns True."""
        value = msgspec.json.decode(message.message, type=_Written).value if message.type == "put" else ""
        if isinstance(value, str) and len(value) >= _DISTINCTIVE_LENGTH_MIN:
            self._values.add(value)
        return True

    def _sends(self, message: Carried, names: Collection[str]) -> bool:
        text = bytes(message.message)
        news = [
            (name, message.src, message.dst)
            for name in names
            if msgspec.json.encode(name) in text and (name, message.src, message.dst) not in self._told
        ]
        if news:
            self._numbers.add(message.number)
        if not message.lost:
            self._told.update(news)
        return bool(news)
