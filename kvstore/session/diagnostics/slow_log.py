"""The slow log: the latest commands whose replies took longer than a threshold."""

import math
from collections import deque
from collections.abc import Mapping, Sequence
from itertools import count, islice
from typing import Final

from kvstore.resp import replies
from kvstore.session.diagnostics.arguments import displayed

THRESHOLD: Final = "slowlog-log-slower-than"
LENGTH: Final = "slowlog-max-len"
SETTING_RANGES: Final = {THRESHOLD: (-1, 2**63 - 1), LENGTH: (0, 10_000)}
"""The minimum and maximum of each setting. The threshold is in microseconds, and -1 disables the log."""

_ARGUMENTS_MAX: Final = 32
_ARGUMENT_BYTES_MAX: Final = 128


class SlowLog:
    """The encoded entries of SLOWLOG GET, newest first, and the log's settings."""

    def __init__(self) -> None:
        self.entries: deque[str] = deque()
        self.settings: Final[dict[str, int]] = {}
        self.threshold_s = math.inf
        self._ids: Final = count()
        self.configure({THRESHOLD: 10_000, LENGTH: 128})

    def configure(self, settings: Mapping[str, int]) -> None:
        """Change settings, and drop the oldest entries that no longer fit."""
        self.settings.update(settings)
        threshold_us, length = self.settings[THRESHOLD], self.settings[LENGTH]
        self.threshold_s = math.inf if threshold_us < 0 else threshold_us / 1e6
        self.entries = deque(islice(self.entries, length), maxlen=length)

    def add(
        self, arguments: Sequence[str], *, seconds: float, unix_s: float, address: str, name: str, others: int
    ) -> None:
        """Log a command of the client with this address and name; `others` more commands ran in the same batch."""
        words = displayed(arguments, count_max=_ARGUMENTS_MAX, length_max=_ARGUMENT_BYTES_MAX)
        if others:
            words.append(f"... ({others} more commands)")
        numbers = map(replies.integer, (next(self._ids), int(unix_s), int(seconds * 1e6)))
        command = replies.array([replies.bulk(word) for word in words])
        client = replies.bulk(address), replies.bulk(name[:_ARGUMENT_BYTES_MAX])
        self.entries.appendleft(replies.array([*numbers, command, *client]))
