"""A client of a `Stage` that sends a script of commands and records each reply, and scripts for it."""

from dataclasses import dataclass, field

import hiredis

from messages.kvstore.gateway import Received
from tests.kvstore.stage import Stage


@dataclass
class SentCommand:
    words: tuple[str, ...]
    at: float
    returned_at: float = 0.0
    answer: object = None

    @property
    def number(self) -> int:
        return int(self.answer or 0)


@dataclass(eq=False)
class ScriptedClient:
    """Sends the commands that `next_words` returns, one group after another, over one connection to one node."""

    stage: Stage
    name: str
    next_words: object
    pause_s: float = 0.02
    latest: float = 0.0
    node: object = None
    done: list[SentCommand] = field(default_factory=list)

    def begin(self) -> None:
        self._reader = hiredis.Reader(encoding="latin-1")
        self._connection = self.stage.connect(self, self.name)
        self._ask()

    def _ask(self) -> None:
        self._asked = [SentCommand(words, self.stage.cluster.now) for words in self.next_words()]
        data = b"".join(hiredis.pack_command(each.words) for each in self._asked)
        self.stage.tell(self.name, Received(connection=self._connection, data=data))

    def hears(self, connection, data) -> None:
        self._reader.feed(data)
        while (answer := self._reader.gets()) is not False:
            asked = self._asked.pop(0)
            asked.answer, asked.returned_at = answer, self.stage.cluster.now
            self.done.append(asked)
        if not self._asked:
            self.stage.cluster.at(self.stage.cluster.now + self.stage.random.uniform(0, self.pause_s), self._ask)

    def answered(self, name: str) -> list[SentCommand]:
        """Return the successful calls of that command."""
        return [asked for asked in self.done if asked.words[0] == name and not isinstance(asked.answer, Exception)]


def counting():
    return [("INCR", "count")]


def reading(stage: Stage, *, writes: float = 0.0):
    """Return a script of READONLY, then pipelined reads with an occasional write before or after them."""
    begun = iter([[("READONLY",)]])

    def words():
        reads = [("GET", "count")] * stage.random.randint(1, 3)
        if stage.random.random() < writes:
            reads.insert(stage.random.randrange(len(reads) + 1), ("INCR", "count"))
        return next(begun, reads)

    return words
