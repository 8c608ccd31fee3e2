"""The slow log: the latest commands whose replies took longer than a threshold."""

import math
from collections import deque
from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Final, NamedTuple

from kvstore.commands.scripting.objects import OCALLS
from kvstore.connections.diagnostics.arguments import displayed
from messages.kvstore.gateway import SlowMethodRan
from protocol.objects import without_marks
from protocol.resp import replies

THRESHOLD: Final = "slowlog-log-slower-than"
LENGTH: Final = "slowlog-max-len"
SETTING_RANGES: Final = {THRESHOLD: (-1, 2**63 - 1), LENGTH: (0, 10_000)}
"""The minimum and maximum of each setting. The threshold is in microseconds, and -1 disables the log."""

_DEFAULTS: Final = {THRESHOLD: 100_000, LENGTH: 128}
"""The threshold is ten times that of Redis, because a duration here includes replication and the disk."""

_ARGUMENTS_MAX: Final = 32
_ARGUMENT_BYTES_MAX: Final = 128


def logged_words(arguments: Sequence[str]) -> list[str]:
    """Return a command as the slow log shows it: shortened, and without secrets."""
    return displayed(arguments, count_max=_ARGUMENTS_MAX, length_max=_ARGUMENT_BYTES_MAX)


class Entry(NamedTuple):
    """A slow command, with the address and the name of its client."""

    id: int
    unix_s: float
    seconds: float
    words: list[str]
    address: str
    name: str

    def encoded(self) -> str:
        """Return the entry as SLOWLOG GET shows it."""
        numbers = map(replies.integer, (self.id, int(self.unix_s), int(self.seconds * 1e6)))
        command = replies.array([replies.bulk(word) for word in self.words])
        return replies.array([*numbers, command, replies.bulk(self.address), replies.bulk(self.name)])


class SlowLog:
    """The entries, newest first, and the log's settings."""

    def __init__(self) -> None:
        self.entries: deque[Entry] = deque()
        self.settings: Final[dict[str, int]] = {}
        self.threshold_s = math.inf
        self.reset_id = 0
        """The ID of the first entry after the latest `reset`. As in Redis, the IDs go on."""
        self._next_id = 0
        self.configure(_DEFAULTS)

    def configure(self, settings: Mapping[str, int]) -> None:
        """Change settings, and drop the oldest entries that no longer fit."""
        self.settings.update(settings)
        threshold_us, length = self.settings[THRESHOLD], self.settings[LENGTH]
        self.threshold_s = math.inf if threshold_us < 0 else threshold_us / 1e6
        self.entries = deque(islice(self.entries, length), maxlen=length)

    def reset(self) -> None:
        """Drop all entries."""
        self.entries.clear()
        self.reset_id = self._next_id

    def _append(self, unix_s: float, seconds: float, words: list[str], address: str, name: str) -> None:
        self.entries.appendleft(Entry(self._next_id, unix_s, seconds, words, address, name))
        self._next_id += 1

    def add_method(self, method: SlowMethodRan) -> None:
        """Log a call of a replicated object, which has no client."""
        name = "timer" if method.is_timer else "method"
        self._append(method.unix_s, method.seconds, list(method.words), "", name)

    def add(
        self, arguments: Sequence[str], *, seconds: float, unix_s: float, address: str, name: str, others: int
    ) -> None:
        """Log a command of the client with this address and name; `others` more commands ran in the same batch."""
        if arguments[0].lower() in OCALLS:
            arguments = (*arguments[:3], *map(without_marks, arguments[3:]))
        words = logged_words(arguments)
        if others:
            words.append(f"... ({others} more commands)")
        self._append(unix_s, seconds, words, address, name[:_ARGUMENT_BYTES_MAX])
