"""What belongs to a request where replicas are seen from outside only, and say what they like to one another."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

import msgspec

from audit.reading.network.carried import Carried, PrintedText
from audit.reading.records import Did, Record

_DISTINCTIVE_LENGTH_MIN: Final = 8
"""Values of so many characters, such as the simulator's clients write, name a put."""


class _Written(msgspec.Struct):
    value: object = ""


class ThirdPartyTrace:
    """Tells what names a request: what its client sent and was answered, what replicas told one another and printed.

    Some programs send all of their log again and again. So of what one replica tells another, the first message that
    names it belongs, and those before that were lost. A put is named by its value, too, for some replicas do not tell
    one another the MID.
    """

    def __init__(self) -> None:
        self._told: Final[set[tuple[str, str, str]]] = set()
        self._numbers: Final[set[int]] = set()
        self._values: Final[set[str]] = set()

    def has(self, record: Record, content: Carried | PrintedText, mids: Collection[str]) -> bool:
        """Whether the next record belongs."""
        if isinstance(content, PrintedText):
            return any(mid in content.text for mid in mids)
        if content.is_of_client:
            return content.mid in mids and self._knows(content)
        if not isinstance(record, Did):
            return content.number in self._numbers
        return self._sends(content, {*mids, *self._values})

    def _knows(self, message: Carried) -> bool:
        """Note what is written, if it is so long that it hardly stands there by chance."""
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
