"""Client connections whose calls an executor serves at once, without actors."""

from kvstore.commands.simple import BATCH_COMMANDS_MAX
from kvstore.connections.auth import Users
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.diagnostics.recorder import Diagnostics
from kvstore.connections.node_port import StubNode
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from tests.kvstore.commands.reference import request


def encoded(*lines: str) -> bytes:
    return b"".join(request(*line.split()) for line in lines)


class Served:
    """A keyspace and its clients. Without `has_fast_paths`, every request takes the general path."""

    def __init__(self, *, has_fast_paths: bool = True) -> None:
        self.keyspace, self.users, self.diagnostics = Keyspace(), Users(), Diagnostics(StubNode())
        self.fast_calls = []
        """The calls of single commands and batches that have taken a fast path."""
        self.is_behind = False
        """True while the connections' copy of the users misses the changes."""
        self._has_fast_paths, self._index = has_fast_paths, 0

    def connect(self) -> ClientConnection:
        most = BATCH_COMMANDS_MAX if self._has_fast_paths else 1
        return ClientConnection(id=1, node=StubNode(), users=self.users, diagnostics=self.diagnostics, batch_max=most)

    def ask(self, client: ClientConnection, data: bytes) -> bytes:
        """Send requests as one pipeline, and return the replies."""
        client.receive(data)
        single = client.start_single() if self._has_fast_paths and client.queued else None
        calls = [single] if single else client.calls()
        while calls:
            self._index += 1
            batch = BatchExecutor(self.keyspace, index=self._index, now_ms=1)
            for number, call in calls:
                client.answer(number, batch.execute(call))
                if single or (call.transaction and call.transaction.is_pipeline is True):
                    self.fast_calls.append(call)
            assert not batch.failures
            self.keyspace.apply(batch.changes)
            if not self.is_behind:
                self.users.records = dict(self.keyspace.users)
            calls = client.calls()
        return client.outgoing()
