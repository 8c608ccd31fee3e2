"""Change feed readers, which must receive every committed change exactly once and in log order."""

from collections.abc import Iterator, Sequence
from typing import Final, TypeAlias

import hiredis
from msgspec import UNSET

from messages.entry import Entry
from simulator.virtual.redis.workloads.random_commands import Command

HEAR_ALL: Final = "who follows the changes hears of each that was committed, once, in the order of the log"

_AT_A_TIME: Final = 3
_BLOCK_MS: Final = "300"
_NOT_KEPT: Final = "the first is "

Heard: TypeAlias = tuple[int, str, bool]
"""A change: its log index, its key (empty for a flush of all keys), and whether the key exists afterwards."""


class ChangeFeedReader:
    """Reads the change feed with CHANGES from any node, each time resuming at the last index received."""

    def __init__(self) -> None:
        self._since = 0
        self._heard: Final[list[Heard]] = []
        self._missed: Final[set[int]] = set()
        """Log indexes that were skipped because the node no longer retained their changes."""
        self.is_asking = False

    def questions(self) -> Iterator[Command]:
        """Yield a few CHANGES commands, each starting at the reader's current position."""
        for _ in range(_AT_A_TIME):
            yield "CHANGES", str(self._since), "BLOCK", _BLOCK_MS

    def on_data(self, answer: object) -> None:
        """Record a CHANGES reply; if the position is no longer retained, skip to the first index that is."""
        match answer:
            case hiredis.ReplyError() if _NOT_KEPT in str(answer):
                first = int(str(answer).rpartition(_NOT_KEPT)[2])
                self._missed.update(range(self._since + 1, first))
                self._since = first - 1
            case [int(last), list(found)]:
                for index, key, type_, *_ in found:
                    self._heard.append((index, "" if key is None else key.decode(), type_ != b"none"))
                self._since = last
            case _:
                pass

    def wrong(self, log: Sequence[Entry]) -> str | None:
        """Describe how the received changes differ from the committed log, or return None if they match.

        The changes of one log entry may arrive in any order.
        """
        due = [each for each in _said(log[: self._since]) if each[0] not in self._missed]
        if [index for index, *_ in self._heard] != [index for index, *_ in due] or sorted(self._heard) != sorted(due):
            odd = sorted({*due} ^ {*self._heard}) or self._heard
            return (
                f"up to {self._since}, {len(self._heard)} changes received, {len(due)} expected; different: {odd[:3]}"
            )
        return None


def _said(log: Sequence[Entry]) -> Iterator[Heard]:
    """Yield each entry's changes to keys of database 0; a collection replaced by another yields a deletion first."""
    owners: dict[str, str] = {}
    for index, entry in enumerate(log, 1):
        for name, content in () if entry.batch is UNSET else entry.batch.changes:
            if name.startswith("k/0."):
                key, owner = name.split("/", 2)[2], owners.pop(name, None)
                if content is not None and not content.startswith(("s", "e")):
                    owners[name] = content.partition("{")[0].rpartition(":")[2]
                    if owner not in {None, owners[name]}:
                        yield index, key, False
                yield index, key, content is not None
            elif name == "g/0":
                yield index, "", False
