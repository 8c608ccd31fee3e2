"""A store in this process as the target of an import, with requests and replies that get lost."""

from types import SimpleNamespace

import hiredis

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.rdb.model import Key
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.resp_connection import encode_commands
from server.backup.export import open_export
from tests.kvstore.commands.reference import Ours
from tests.kvstore.rdb.parsing import comparable
from typed_raft.admin.node_client import Access
from typed_raft.import_export import target
from typed_raft.import_export.importer import Importer


def normalized(contents) -> dict[object, object]:
    return {
        each[:2]: each._replace(value=comparable(each.value)) if isinstance(each, Key) else each for each in contents
    }


class Cluster:
    """A store behind the client's interface. `fault` is raised at request number `fault_at`, before or after it."""

    def __init__(self) -> None:
        self.ours, self.records, self.said = Ours(), {}, []
        self.requests, self.fault_at, self.fault, self.executes = 0, -1, ClusterError("lost"), True
        self.memory, self.id = "", "first"
        apply = self.ours.keyspace.apply
        self.ours.keyspace.apply = lambda changes: self.records.update(apply(changes))

    def connect(self, *_, **__) -> SimpleNamespace:
        self.ours.session = ClientConnection(id=1, node=StubNode())
        return SimpleNamespace(ask_all=self._ask_all, close=lambda: None, cluster_id=lambda: self.id)

    def _ask_all(self, commands) -> list[object]:
        if commands and commands[0][0] == "INFO":
            return [self.memory or "maxmemory:0", None]
        self.requests += 1
        reader = hiredis.Reader(encoding="latin-1")
        if self.requests != self.fault_at or self.executes:
            reader.feed(self.ours.ask(encode_commands(commands, "latin-1")))
        if self.requests == self.fault_at:
            raise self.fault
        return [reader.gets() for _ in commands]

    def run(self, contents, *, replaces=False, skips_unsupported=False, between=lambda: None) -> Importer:
        connection = target.Target(HostPort(host="node", port=1), Access())
        importer = Importer(connection, replaces=replaces, skips_unsupported=skips_unsupported, say=self.said.append)
        importer.check(contents, lambda: None)
        between()
        importer.write(contents, lambda: None)
        return importer

    def contents(self) -> dict[object, object]:
        rows = [
            (name.encode("latin-1"), text.encode("latin-1")) for name, text in self.records.items() if text is not None
        ]
        with open_export(rows) as export:
            return normalized(export.contents())
