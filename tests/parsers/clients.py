"""Fuzz targets for the input of Redis clients: requests, ACL rules and administrative commands."""

from kvstore.commands.admin.acl_users import user_from
from kvstore.commands.admin.permissions import Permissions
from kvstore.connections.diagnostics.admin_log import AdminLog
from kvstore.connections.node_port import StubNode
from kvstore.keyspace.records import USER
from messages.ids import Instant
from messages.kvstore.gateway import Connected, Received, Traffic
from protocol.net.resp_connection import ADMIN_PREFIX
from protocol.resp.parser import UNAUTHENTICATED_LIMITS, Limits, ProtocolError, RequestParser
from server.admin import MembershipAdmin
from tests.actors.probes import FakeTimer, Wire
from tests.kvstore.commands.batches import Store
from tests.kvstore.gateway.single_gateway import ConnectionsProbe, gateway_of
from tests.protocol.resp.decoding import decode_all
from tests.server.stage import identity, names


def _request(words: list[bytes]) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


def _requests(data: bytes, step: int, limits: Limits) -> tuple[list[list[str]], bool]:
    """Return the requests in `data`, which arrives in pieces of `step` bytes, and True if an error followed them."""
    parser, found = RequestParser(), []
    try:
        for start in range(0, len(data), step):
            found += parser.receive(data[start : start + step], limits)
    except ProtocolError as error:
        return found + error.found, True
    return found, False


def check_resp(data: bytes) -> None:
    """The requests do not depend on how the bytes were split, which selects among the parser's paths."""
    for limits in (Limits(), UNAUTHENTICATED_LIMITS):
        whole = _requests(data, len(data) + 1, limits)
        assert all(request and all(type(word) is str for word in request) for request in whole[0])
        assert whole == _requests(data, 3 + len(data) // 50, limits)


def resp_seeds() -> list[bytes]:
    return [
        _request([b"GET", b"k"]),
        _request([b"SET", b"\xff\r\n$1", b""]) + _request([b"PING"]) + b"*0\r\n*-1\r\n",
        _request([b"MSET", *(b"%d" % number for number in range(120))]),
        b"*2\r\n*1\r\n:1\r\n$-1\r\n%1\r\n+a\r\n_\r\n>1\r\n,1.5\r\n~1\r\n#t\r\n|1\r\n(1\r\n=5\r\ntxt:a\r\n!1\r\na\r\n",
        b"set \"a\\x41\\n\" 'b\\'c' d\r\n\nPING\0x\n",
    ]


def check_acl(data: bytes) -> None:
    """A user that `ACL SETUSER` stores can be read back unchanged. Each line is a call, and a tab separates rules."""
    store = Store()
    for line in data.decode("latin-1").split("\n")[:3]:
        name = "default" if line.startswith("\t") else "ann"
        reply = store.ask("ACL", "SETUSER", name, *line.removeprefix("\t").split("\t"))
        assert reply.startswith(("+OK", "-ERR", "-NOPERM"))  # `default` may have lost its permissions
        for record, content in store.changes:
            if record.startswith(USER):
                assert str(user_from(content)) == content
                Permissions(content).may_read(line)
    assert store.ask("ACL", "LIST").startswith(("*", "-NOPERM"))


def acl_seeds() -> list[bytes]:
    return [
        b"on\t>secret\t~a*\t%R~b?\t%W~b?\t&news.*\t+get\t-@dangerous\t+select|0\n<secret\tresetkeys\t%RW~*",
        b"\toff\tnopass\tresetkeys\t~[^a-z]\\*\t~\xc4\x85\xc2\xa0\tresetchannels\n\treset\t#" + b"a" * 64,
        b"allkeys\tallchannels\tallcommands\t-config|set\tnocommands\tclearselectors\tresetpass\t!" + b"0" * 64,
        b"~[^\0-\x84\x86-\xff]\t&[^\0-\x9f\xa1-\xff]",
    ]


class _AdminNode(StubNode):
    """The leader of three nodes, which keeps the lines of its log."""

    def __init__(self) -> None:
        members = dict.fromkeys(names(3), "db:1")
        me = identity(min(members), members)
        self._admin = MembershipAdmin(lambda _: None, lambda: (1, me.node), lambda: me, tuple)
        self.lines: list[str] = []

    def manage(self, words):
        return "{}" if words[0] == "invite" else self._admin.command(words)

    def log(self, message):
        self.lines.append(message)


def check_admin(data: bytes) -> None:
    """An administrator's commands get well-formed replies, and each leaves at most one printable line in the log."""
    commands = [line.split(b"\t") for line in data.split(b"\n")[:4]]
    node, connections = _AdminNode(), ConnectionsProbe()
    sent = ADMIN_PREFIX + b"".join(map(_request, commands))
    events = Connected(connection=1, address="db:2"), Received(connection=1, data=sent)
    gateway_of(Wire(), FakeTimer(), connections, node).on_receive(Traffic(events=events, at=Instant(0.0)))
    decode_all(connections.sent.get(1, b"").removesuffix(b"closed"))
    for command in commands:
        words = [word.decode("latin-1") for word in command]
        for reply in ("$2\r\n{}\r\n", "-ERR no\r\n"):
            AdminLog(node).add(words[-1], "db:2", words, reply, 0)
    assert all(line.isprintable() for line in node.lines)


def admin_seeds() -> list[bytes]:
    return [
        b"RAFT\tMEMBERS\nRAFT\tSCRUB\nRAFT\tINVITE\nRAFT\tUPGRADE\tid",
        b"RAFT\tREMOVE\t0002\tid\nRAFT\tPROMOTE\t0003\tid\nRAFT\tTRANSFER\t0002\tid",
        b"HELLO\t3\tAUTH\tdefault\tx\tSETNAME\tn\nINFO\traft\nCONFIG\tGET\t*\nCONFIG\tRESETSTAT",
        b"ACL\tLOG\t1\nACL\tDRYRUN\tdefault\tGET\tk\nACL\tGENPASS\t8\nACL\tSETUSER\tann\t>secret",
        b"CLIENT\tLIST\tID\t1\nSLOWLOG\tGET\t1\nCONFIG\tSET\tmaxmemory\t1gb\nCLIENT\tKILL\tUSER\tann",
        b"MULTI\nFLUSHDB\nSCRIPT\tFLUSH\nEXEC",
    ]
