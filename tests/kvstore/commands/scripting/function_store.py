"""A keyspace with a script runner of its own, and the code of small libraries."""

from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.lua.runner import ScriptRunner
from messages.kvstore.call import Call


def library(body: str, before: str = "", name: str = "lib", function: str = "f") -> str:
    return f"#!lua name={name}\n{before} redis.register_function('{function}', function(keys, args) {body} end)"


class Store:
    """A keyspace that executes each command as a log entry of its own."""

    def __init__(self, runner: ScriptRunner | None = None) -> None:
        self.keyspace = Keyspace()
        self.options = {"scripts": runner or ScriptRunner()}

    def __call__(self, *words: str, **fields) -> str:
        self.batch = BatchExecutor(self.keyspace, index=1, now_ms=1, **self.options)
        reply = self.batch.execute(Call(db=0, protocol=2, arguments=words, **fields))
        assert self.batch.failures == []
        self.keyspace.apply(self.batch.changes)
        return reply

    def load(self, body: str, before: str = "", **names: str) -> str:
        return self("FUNCTION", "LOAD", library(body, before, **names))
