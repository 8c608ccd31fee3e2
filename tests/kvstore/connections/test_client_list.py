"""CLIENT INFO and CLIENT LIST have the fields that client libraries parse, and show each connection's state."""

from kvstore.connections.activity import ConnectionClock
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.clients import Clients
from kvstore.connections.node_port import StubNode
from tests.kvstore.commands.reference import replies
from tests.kvstore.connections.local_replies import talk

FIELDS = (
    "id addr laddr fd name age idle flags db sub psub ssub multi qbuf qbuf-free argv-mem multi-mem rbs rbp obl oll "
    "omem tot-mem events cmd user redir resp lib-name lib-ver"
)
"""The fields of Redis 7.2, in its order."""
TEXTS = {"addr", "laddr", "name", "flags", "events", "cmd", "user", "lib-name", "lib-ver"}


class Node(StubNode):
    """Has a session for each of `sent`, which has received that text."""

    def __init__(self, *sent: bytes) -> None:
        self.clock = ConnectionClock(100.0)
        clients = Clients()
        for id_ in range(1, len(sent) + 1):
            clients.by_id[id_] = ClientConnection(
                id=id_, node=self, clock=self.clock, batch_max=9, clients=clients, serves_stale_reads=True
            )
        self.sessions = list(clients.by_id.values())
        for session, data in zip(self.sessions, sent, strict=True):
            session.receive(data)
            session.calls()
            session.outgoing()

    def ask(self, *words: str) -> list[dict[str, str]]:
        [(_, text)] = replies(talk(self.sessions[0], "CLIENT", *words))
        return [dict(field.split("=") for field in line.split(" ")) for line in text.decode().splitlines()]


def test_client_info_has_all_fields_of_redis() -> None:
    [fields] = Node(b"").ask("INFO")
    assert " ".join(fields) == FIELDS
    assert {name for name, value in fields.items() if not value.removeprefix("-").isdecimal()} == TEXTS


def test_client_list_shows_the_state_of_each_connection() -> None:
    node = Node(
        *(b"", b"", b"GET a\r\n", b"GET a\r\nINCR b\r\n", b"MULTI\r\nGET a\r\n"),
        *(b"SUBSCRIBE c\r\n", b"BLPOP q 0\r\n", b"READONLY\r\n"),
    )
    node.clock.now += 7.5
    assert [" ".join(each[name] for name in ("age", "idle", "flags", "multi", "cmd")) for each in node.ask("LIST")] == [
        *("7 0 N -1 client|list", "7 7 N -1 NULL", "7 7 N -1 get", "7 7 N -1 incr", "7 7 x 1 get"),
        *("7 7 P -1 subscribe", "7 7 b -1 blpop", "7 7 r -1 readonly"),
    ]


def test_client_list_distinguishes_subscribers_from_normal_clients() -> None:
    node = Node(b"CLIENT SETNAME flags-P\r\n", b"PSUBSCRIBE *\r\n")
    found = {kind: [each["id"] for each in node.ask("LIST", "TYPE", kind)] for kind in ("normal", "pubsub", "master")}
    assert found == {"normal": ["1"], "pubsub": ["2"], "master": []}
