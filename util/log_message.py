"""Messages for the operator's log. Components pass them to their `say` callback."""

from collections.abc import Mapping
from typing import Literal, Self, TypeAlias

Level: TypeAlias = Literal["info", "warning", "error", "critical"]


class LogMessage(str):
    """The text of a log line, with its level, and the event name and fields that the JSON format adds."""

    level: Level
    event: str
    fields: Mapping[str, object]

    def __new__(cls, level: Level, event: str, text: str, /, **fields: object) -> Self:
        """Create the message. Log consumers may rely on `event` and the names of `fields`; `text` may change."""
        message = super().__new__(cls, text)
        message.level, message.event, message.fields = level, event, fields
        return message
