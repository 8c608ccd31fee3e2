"""The changes of the latest entries, for clients that want to hear of each of them, in the order of the log."""

from collections import deque
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from commands import records
from commands.following import CHANGED_CHARACTERS_MAX, CHANGED_ENTRIES_MAX
from commands.keyspace import Keyspace
from commands.records import GENERATION, KEY, MEMBER, STRING, TYPES
from messages.ids import LogIndex
from messages.snapshot import Change
from messages.store import Follow
from resp import answers
from resp.answers import Protocol

TOLD_CHARACTERS: Final = 1_000_000
"""An answer tells of no more entries once it is so long."""


class History:
    """Entries by index, without gaps, up to the last that was applied."""

    def __init__(self) -> None:
        self.last = LogIndex(0)
        self._entries: Final[deque[tuple[tuple[Change, ...], int]]] = deque()
        self._characters = 0

    @property
    def first(self) -> LogIndex:
        """The index of the first entry that is kept, or will be."""
        return LogIndex(self.last - len(self._entries) + 1)

    def add(self, changes: tuple[Change, ...], characters: int) -> None:
        """The entry behind the last one, which is committed."""
        self.last = LogIndex(self.last + 1)
        self._entries.append((changes, characters))
        self._characters += characters
        while len(self._entries) > CHANGED_ENTRIES_MAX or (
            self._characters > CHANGED_CHARACTERS_MAX and len(self._entries) > 1
        ):
            self._characters -= self._entries.popleft()[1]

    def skip(self, last: LogIndex) -> None:
        """A snapshot has taken the place of all entries up to that one."""
        self._entries.clear()
        self._characters = 0
        self.last = last

    def _behind(self, index: int) -> Iterator[tuple[int, tuple[Change, ...]]]:
        start = max(index - self.first + 1, 0)
        return ((self.first + start + at, each[0]) for at, each in enumerate(islice(self._entries, start, None)))

    def told(self, follow: Follow) -> tuple[LogIndex, str | None]:
        """The last entry that was looked at, and the answer; None when there is nothing to tell."""
        since = self.last if follow.since is None else follow.since
        if since < self.first - 1:
            return since, answers.error(f"ERR changes up to {self.first - 1} are not kept: the first is {self.first}")
        items: list[str] = []
        looked_at, characters = since, 0
        for index, changes in self._behind(since):
            found = [*_told(index, changes, follow)]
            items += found
            looked_at, characters = LogIndex(index), characters + sum(map(len, found))
            if characters > TOLD_CHARACTERS:
                break
        if not items and follow.waits:
            return looked_at, None
        return looked_at, answers.array([answers.integer(looked_at), answers.array(items)])


def with_removals(changes: tuple[Change, ...], before: Keyspace) -> tuple[Change, ...]:
    """The changes of an entry, behind a removal of each key whose members all give way to those of another owner."""
    replaced = [
        (name, None)
        for name, content in changes
        if content and content[0] != STRING and name.startswith(KEY) and _has_another(before.content(name), content)
    ]
    return (*replaced, *changes) if replaced else changes


def _has_another(old: str | None, new: str) -> bool:
    return old is not None and old[0] != STRING and records.owner_of(old) != records.owner_of(new)


def _told(index: int, changes: Iterable[Change], follow: Follow) -> Iterator[str]:
    """What one entry says of the keys of a database: what each holds from then on."""
    members: dict[str, list[str]] = {}
    keys: list[Change] = []
    for name, content in changes:
        if name.startswith(GENERATION) and name == records.generation_name(follow.db):
            yield _change(index, None, "none", "", answers.null(follow.protocol), follow.protocol)
        elif name.startswith((KEY, MEMBER)) and records.database_of(name) == follow.db:
            if name.startswith(MEMBER):
                owner, member = records.member_of(name)
                members.setdefault(owner, []).extend(
                    (answers.bulk(member), answers.bulk_or_null(content, follow.protocol))
                )
            elif name.split("/", 2)[2].startswith(follow.prefix):
                keys.append((name.split("/", 2)[2], content))
    for key, content in keys:
        if content is None:
            yield _change(index, key, "none", "", answers.null(follow.protocol), follow.protocol)
            continue
        head, ends, data = content.split(":", 2)
        what = answers.bulk(data) if head[0] == STRING else answers.array(members.get(data, []))
        yield _change(index, key, TYPES[head[0]], ends, what, follow.protocol)


def _change(index: int, key: str | None, type_: str, ends: str, what: str, protocol: Protocol) -> str:
    return answers.array(
        [
            answers.integer(index),
            answers.bulk_or_null(key, protocol),
            answers.bulk(type_),
            answers.integer(int(ends or -1)),
            what,
        ]
    )
