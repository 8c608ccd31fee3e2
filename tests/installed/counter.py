"""A replicated class as an earlier release serves it, and as its callers see it."""

from typed_raft import Replicated, command

SOURCE = """
from typed_raft import Replicated, command, query

class Counter(Replicated):
    count: int = 0
    rung: int = 0

    @command
    def add(self) -> int:
        self.count += 1
        return self.count

    @command
    def ring_later(self, seconds: int) -> None:
        self.count += 1000
        self.call_later(seconds, self.ring)

    @command
    def ring(self) -> None:
        self.count -= 1000
        self.rung += 1

    @query
    def get_count(self) -> int:
        return self.count
"""


class Counter(Replicated):
    """The callers' side of the class in `SOURCE`."""

    count: int = 0
    rung: int = 0

    @command
    def add(self) -> int: ...

    @command
    def ring_later(self, seconds: int) -> None: ...
