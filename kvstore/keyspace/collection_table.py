"""What all keys of a database have that are no strings, by their owners: what a key's record names."""

from collections.abc import Iterator
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.collection import LeftOver, Members
from kvstore.keyspace.sorted_index import rank_of


class Owners:
    """Knows which owners a key refers to; what no key refers to when an entry is applied is given up at once.

    An owner is a number for all that a key has, for as long as it is there. So whoever removes a key, or gives it
    another name, changes the key's record alone.
    """

    def __init__(self, prefix: str) -> None:
        self.prefix: Final = prefix
        """What the names of all their records begin with."""
        self.bytes = 0
        """What all of them need in memory, about."""
        self._members: Final[dict[str, Members]] = {}
        self._doubtful: Final[dict[str, None]] = {}
        """Those to which no key may refer any more, or none yet."""
        self._taken_apart: LeftOver | None = None
        """What one of them had, in a database that is given up."""

    def of(self, owner: str) -> Members | None:
        """What it has; only until the next change."""
        return self._members.get(owner)

    def _begin(self, owner: str) -> Members:
        """A key refers to it before it has anything, or it has something before a key refers to it."""
        members = self._members[owner] = Members(rank_of(owner))
        self._doubtful[owner] = None
        self.bytes += members.bytes
        return members

    def get(self, name: str) -> str | None:
        """What a member's record says; None when there is none."""
        owner, member = records.member_of(name)
        members = self._members.get(owner)
        return None if members is None else members.get(member)

    def put(self, name: str, content: str | None) -> None:
        """Change a member's record, or remove it."""
        owner, member = records.member_of(name)
        members = self._members.get(owner) or self._begin(owner)
        self.bytes -= members.bytes
        members.put(member, content)
        self.bytes += members.bytes

    def refer(self, owner: str) -> None:
        """A key refers to it from now on."""
        members = self._members.get(owner) or self._begin(owner)
        members.keys += 1

    def release(self, owner: str) -> None:
        """A key that referred to it does so no more."""
        self._members[owner].keys -= 1
        self._doubtful[owner] = None

    def give_up(self) -> list[LeftOver]:
        """What no key refers to now; it is removed from here with this."""
        given_up = []
        for owner in self._doubtful:
            members = self._members[owner]
            if not members.keys:
                del self._members[owner]
                self.bytes -= members.bytes
                given_up.append(members.left_over(self._prefix_of(owner)))
        self._doubtful.clear()
        return given_up

    def _prefix_of(self, owner: str) -> str:
        return f"{self.prefix}{owner}/"

    def records(self) -> Iterator[tuple[str, str]]:
        """All records, in no order; nothing may change meanwhile."""
        for owner, members in self._members.items():
            prefix = self._prefix_of(owner)
            for member, content in members.items():
                yield prefix + member, content

    def take(self, limit: int) -> list[str]:
        """Names of records that are removed with this, up to `limit`; for a database that is given up."""
        taken: list[str] = []
        while self._members or self._taken_apart is not None:
            if self._taken_apart is None:
                owner, members = self._members.popitem()
                self._taken_apart = members.left_over(self._prefix_of(owner))
            taken += self._taken_apart.take(limit - len(taken))
            if not self._taken_apart.is_over:
                break
            self._taken_apart = None
        return taken

    @property
    def is_over(self) -> bool:
        """Whether all were taken."""
        return not self._members and self._taken_apart is None
