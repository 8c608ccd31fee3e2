"""Execution of commands directly on a keyspace."""

from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call

NOW_MS = 1_000_000


def work(keyspace: Keyspace, index: int, *commands: str, now_ms: int = NOW_MS, **options) -> list[str]:
    """Execute and commit commands whose words are separated by spaces; `3:GET a` runs in database 3."""
    batch = BatchExecutor(keyspace, index=index, now_ms=now_ms, **options)
    answers = []
    for command in commands:
        db, _, words = command.rpartition(":")
        answers.append(batch.execute(Call(db=int(db or 0), protocol=2, arguments=tuple(words.split()))))
    assert batch.failures == []
    keyspace.apply(batch.changes)
    return answers
