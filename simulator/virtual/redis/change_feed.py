"""Clients that follow the changes: each hears of every one that was committed, once, in the order of the log."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, TypeAlias

import hiredis
from msgspec import UNSET

from messages.entry import Entry
from simulator.virtual.redis.random_commands import Command

HEAR_ALL: Final = "who follows the changes hears of each that was committed, once, in the order of the log"

_AT_A_TIME: Final = 3
_BLOCK_MS: Final = "300"
_NOT_KEPT: Final = "the first is "

Heard: TypeAlias = tuple[int, str, bool]
"""The index of an entry, a key, or nothing for all, and whether it is there since."""


class ChangeFeedReader:
    """Asks one node after another, and goes on from where it was."""

    def __init__(self) -> None:
        self._since = 0
        self._heard: Final[list[Heard]] = []
        self._missed: Final[set[int]] = set()
        """Entries that no node has kept."""
        self.is_asking = False

    def questions(self) -> Iterator[Command]:
        """What to ask next, some times."""
        for _ in range(_AT_A_TIME):
            yield "CHANGES", str(self._since), "BLOCK", _BLOCK_MS

    def on_data(self, answer: object) -> None:
        """Take an answer; where an index is not kept any more, go on from the first that is."""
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
        """What it has heard otherwise than the committed log says it; the keys of one entry have no order."""
        due = [each for each in _said(log[: self._since]) if each[0] not in self._missed]
        if [index for index, *_ in self._heard] != [index for index, *_ in due] or sorted(self._heard) != sorted(due):
            odd = sorted({*due} ^ {*self._heard}) or self._heard
            return (
                f"up to {self._since}, {len(self._heard)} changes were heard of {len(due)}, and not the same: {odd[:3]}"
            )
        return None


def _said(log: Sequence[Entry]) -> Iterator[Heard]:
    """The keys of database 0 that each entry changes; one whose members give way to others is gone first."""
    owners: dict[str, str] = {}
    for index, entry in enumerate(log, 1):
        for name, content in () if entry.batch is UNSET else entry.batch.changes:
            if name.startswith("k/0."):
                key, owner = name.split("/", 2)[2], owners.pop(name, None)
                if content is not None and not content.startswith("s"):
                    owners[name] = content.rpartition(":")[2]
                    if owner not in {None, owners[name]}:
                        yield index, key, False
                yield index, key, content is not None
            elif name == "g/0":
                yield index, "", False
