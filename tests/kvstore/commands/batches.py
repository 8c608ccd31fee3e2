"""A keyspace on which tests execute batches of commands."""

from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call

NOW_MS = 1_000_000


class Store:
    """A keyspace that executes each batch as one log entry."""

    def __init__(self) -> None:
        self.keyspace = Keyspace()
        self.index = 0

    def __call__(self, *calls: tuple[str, ...], **options) -> list[str]:
        self.index += 1
        batch = BatchExecutor(self.keyspace, index=self.index, now_ms=NOW_MS, **options)
        answers = [batch.execute(Call(db=0, protocol=2, arguments=words)) for words in calls]
        assert batch.failures == []
        self.keyspace.apply(batch.changes)
        self.changes = batch.changes
        return answers

    def ask(self, *words: str) -> str:
        return self(words)[0]
