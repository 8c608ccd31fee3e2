"""Download of a running Redis' or Valkey's data into an RDB file.

`SYNC`, by which a replica starts, gives a snapshot. Hosted services often disable it; `SCAN` and `DUMP` then give each
key as of a different moment, so the server's count of writes must not change meanwhile.
"""

import re
import socket
import ssl
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple
from urllib.parse import unquote_to_bytes, urlsplit

import hiredis
from hiredis import ReplyError

from client_failover.identity import parse_info
from kvstore.rdb.primitives import VERSION, encode_length
from kvstore.rdb.reader import END, SELECT
from kvstore.rdb.writer import encode_header, encode_key
from protocol.net.address import HostPort
from protocol.net.resp_connection import (
    CHUNK_BYTES,
    ConnectionClosedError,
    RespConnection,
    encode_commands,
    open_stream,
)
from protocol.net.tls import describe_tls_error
from typed_raft.admin.node_client import tls_context
from typed_raft.import_export.errors import InputError, describe_key
from typed_raft.import_export.seen_keys import SeenKeys
from util.tls_context import client_context

URL: Final = re.compile(r"[A-Za-z][A-Za-z0-9+]*://")
CONNECT_TIMEOUT_S: Final = 5.0
IDLE_TIMEOUT_S: Final = 600.0
"""Maximum silence of the source in seconds. It sends nothing while it writes its snapshot."""

_PLAIN_SCHEMES, _TLS_SCHEMES = ("redis", "valkey"), ("rediss", "valkeys")
_SCAN_COUNT: Final = "200"
_SCANS_MAX: Final = 2
_FOOTER_BYTES: Final = 10


@dataclass(frozen=True, slots=True, kw_only=True)
class RedisSource:
    """The address and credentials of a running server. `db` is None for all databases."""

    address: HostPort
    uses_tls: bool
    user: str
    password: str | None = field(repr=False)
    db: int | None
    authority: Path | None = None
    certificate: Path | None = None
    key: Path | None = None


def hide_password(url: str) -> str:
    """Return a URL without its credentials and its query, where some libraries put them."""
    return re.sub(r"(?s)^([^:@]*:/*)?.*@", r"\1", url).partition("?")[0]


def parse_url(url: str) -> RedisSource:
    """Parse `redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]`. As for `redis-cli`, a lone credential is the password."""
    scheme, _, rest = url.partition("://")
    credentials, _, place = rest.rpartition("@")
    user, _, password = credentials.partition(":") if ":" in credentials else ("", "", credentials)
    try:
        parts = urlsplit(f"//{place}")
        port, db = parts.port or 6379, parts.path.strip("/")
        if scheme.lower() in (*_PLAIN_SCHEMES, *_TLS_SCHEMES) and parts.hostname and not parts.query:
            return RedisSource(
                address=HostPort(host=parts.hostname, port=port),
                uses_tls=scheme.lower() in _TLS_SCHEMES,
                user=unquote_to_bytes(user).decode("latin-1"),
                password=unquote_to_bytes(password).decode("latin-1") if credentials else None,
                db=int(db) if db else None,
            )
    except ValueError:
        pass
    raise InputError(
        "The source's URL is invalid; use redis://HOST[:PORT][/DB], or rediss:// for TLS. "
        "For a login, put [USER]:PASSWORD@ before the host."
    )


def download(source: RedisSource, file: BinaryIO, say: Callable[[str], None], advance: Callable[[], None]) -> str:
    """Write the server's data to `file`, calling `advance` as it grows. `say` gets notes for the user.

    Return the reason why the file may be no state that the server ever had; empty if there is none.
    """
    try:
        with closing(_Server(source)) as server:
            if "cluster_enabled:1" in str(server.ask(("INFO", "cluster"))[0]):
                say(f"{source.address} is one shard of a Redis Cluster; import each of its other masters too.")
            if (refusal := server.sync(file, advance)) is None:
                return ""
            say(f"{source.address} refused SYNC: {refusal}")
            say("Reading key by key instead. This is NOT a snapshot: stop all writes to the source first.")
            return _scan_checked(server, source.db, file, advance, say)
    except ssl.SSLCertVerificationError as error:
        reason = error.verify_message.removesuffix(".")
        raise InputError(f"Cannot verify {source.address}: {reason}; --source-tls names the CA to trust.") from None
    except ssl.SSLError as error:
        hint = "" if source.certificate or "CERTIFICATE_REQUIRED" not in str(error) else "; use --source-cert"
        raise InputError(f"TLS connection to {source.address} failed: {describe_tls_error(error)}{hint}.") from None
    except (OSError, UnicodeError) as error:
        reason = str(getattr(error, "strerror", None) or error)
        hint = "; for TLS, use rediss://" if isinstance(error, ConnectionResetError) and not source.uses_tls else ""
        raise InputError(f"Cannot copy the data of {source.address} to a temporary file: {reason}{hint}.") from None
    except hiredis.ProtocolError:
        raise InputError(f"{source.address} does not speak the Redis protocol; for TLS, use rediss://.") from None


class _WriteCount(NamedTuple):
    """The number of writes since the server's last save, and the time of that save."""

    writes: str
    saved_at: str


class _Server(RespConnection):
    """An authenticated connection to the source."""

    def __init__(self, source: RedisSource) -> None:
        self.address: Final = source.address
        self.db = 0
        super().__init__(_connect(source))
        try:
            self._log_in(source)
        except BaseException:
            self.close()
            raise

    def _log_in(self, source: RedisSource) -> None:
        if source.password is not None:
            (reply,) = self.ask(("AUTH", *filter(None, (source.user,)), source.password))
            if isinstance(reply, ReplyError):  # its text may quote the password
                raise InputError(f"{self.address} rejected the login: check the source's user and password.")
        if str(self.ask(("PING",))[0]).startswith("NOAUTH"):
            raise InputError(f"{self.address} requires a password: use --source-password-file, or put it in the URL.")
        self._stream.settimeout(IDLE_TIMEOUT_S)

    def ask(self, *commands: Sequence[str]) -> list[object]:
        """Send commands together, and return their replies."""
        return list(self.exchange(commands))

    def each(self, command: str, names: list[str]) -> Iterator[object]:
        """Send a command for each key, and yield the replies one at a time, since they may be large."""
        return self.exchange([(command, name) for name in names])

    def write_count(self) -> _WriteCount | None:
        """Return None if INFO lacks the count."""
        info = parse_info(self.ask(("INFO", "persistence"))[0])
        count, since = info.get("rdb_changes_since_last_save"), info.get("rdb_last_save_time")
        return _WriteCount(count, since) if count and since else None

    def sync(self, file: BinaryIO, advance: Callable[[], None]) -> str | None:
        """Copy a snapshot to `file`, or return the server's refusal."""
        # Older servers reject some options, which does no harm. Valkey chooses its format by the replica's version.
        self.ask(("REPLCONF", "capa", "eof"), ("REPLCONF", "rdb-only", "1"), ("REPLCONF", "version", "9.0.0"))
        self._stream.sendall(encode_commands([("SYNC",)], "latin-1"))
        with self._stream.makefile("rb") as incoming:
            while not (head := _required(incoming.readline(1000)).strip()):
                pass  # a newline keeps the connection alive
            if head.startswith((b"-ERR", b"-NOPERM")):
                return ascii(head[1:].decode("latin-1"))[1:-1]
            if (found := re.fullmatch(rb"\$(?:EOF:(.{40})|(\d+))", head)) is None:
                raise InputError(f"{self.address} cannot send a snapshot: {ascii(head.decode('latin-1'))[2:-1]}")
            mark, left, tail = found[1], int(found[2] or 0), b""
            while tail != mark if mark else left:
                data = _required(incoming.read1(CHUNK_BYTES if mark else min(left, CHUNK_BYTES)))
                file.write(data)
                left, tail = left - len(data), (tail + data[-40:])[-40:]
                advance()
        return None


def _connect(source: RedisSource) -> socket.socket:
    context = None
    if source.uses_tls:
        context = client_context(None) if source.authority is None else tls_context(source.authority)
        try:
            if source.certificate is not None:
                context.load_cert_chain(source.certificate, source.key, password="")
        except OSError as error:
            raise InputError(f"Cannot load {source.certificate} with its key: {error.strerror or error}.") from None
    try:
        stream = open_stream(source.address, CONNECT_TIMEOUT_S)
    except OSError as error:
        raise InputError(f"Cannot connect to {source.address}: {error.strerror or error}.") from None
    if context is None:
        return stream
    with stream:  # wrapping detaches it
        return context.wrap_socket(stream, server_hostname=source.address.host)


def _required(data: bytes) -> bytes:
    if not data:
        raise ConnectionClosedError
    return data


def _scan_checked(
    server: _Server, only_db: int | None, file: BinaryIO, advance: Callable[[], None], say: Callable[[str], None]
) -> str:
    """Scan, and return the doubt. A save resets the count of writes, and often follows the last write by minutes."""
    for _ in range(_SCANS_MAX):
        file.seek(0)
        file.truncate()
        before = server.write_count()
        _scan(server, only_db, file, advance, say)
        after = server.write_count()
        if before is None or after is None:
            break
        if before.saved_at == after.saved_at:
            return "" if before == after else f"{server.address} was written while it was read"
    return f"{server.address} does not tell in INFO whether it was written while it was read"


def _scan(
    server: _Server, only_db: int | None, file: BinaryIO, advance: Callable[[], None], say: Callable[[str], None]
) -> None:
    """Write an RDB file from the payloads of FUNCTION DUMP and DUMP. It has no checksum."""
    version = VERSION
    file.write(encode_header(version))
    (functions,) = server.ask(("FUNCTION", "DUMP"))
    if isinstance(functions, str):
        file.write(functions.encode("latin-1")[:-_FOOTER_BYTES])
    elif "unknown command" not in str(functions):
        say("Function libraries are left out, because the source refused FUNCTION DUMP.")
    for db in _databases(server) if only_db is None else (only_db,):
        file.write(bytes((SELECT,)) + encode_length(db))
        for name, expires_at_ms, payload in _dump_keys(server, db):
            file.write(encode_key(name, expires_at_ms, payload[0]) + payload[1:-_FOOTER_BYTES])
            version = int.from_bytes(payload[-_FOOTER_BYTES:-8], "little")
            advance()
    file.write(bytes((END,)) + bytes(8))
    file.seek(0)
    file.write(encode_header(version))


def _databases(server: _Server) -> list[int]:
    (info,) = server.ask(("INFO", "keyspace"))
    if isinstance(info, ReplyError):
        raise InputError(f"{server.address} refused to list its databases; name one in the URL, as in /0.")
    return [int(name[2:]) for name in parse_info(info) if re.fullmatch(r"db\d+", name)]


def _dump_keys(server: _Server, db: int) -> Iterator[tuple[str, int | None, bytes]]:
    """Yield the name, the expiry time and the payload of each key of a database."""
    if db != server.db:
        _checked(server, "SELECT", server.ask(("SELECT", str(db)))[0])
        server.db = db
    cursor = None
    with closing(SeenKeys()) as seen:  # SCAN may return a key twice
        while cursor != "0":
            page = _checked(server, "SCAN", server.ask(("SCAN", cursor or "0", "COUNT", _SCAN_COUNT))[0])
            assert isinstance(page, list)
            cursor, names = page[0], [name for name in page[1] if seen.add(db, name)]
            for name, end, payload in zip(names, _expiry_times(server, names), server.each("DUMP", names), strict=True):
                if _checked(server, f"DUMP of the {describe_key(db, name)}", payload) is not None and end != -2:
                    yield name, None if end == -1 else end, str(payload).encode("latin-1")


def _expiry_times(server: _Server, names: list[str]) -> list[int]:
    """Return the keys' expiry times in Unix milliseconds; -1 for a key without a TTL, and -2 for a missing one."""
    ends = list(server.each("PEXPIRETIME", names))
    if all(isinstance(end, int) for end in ends):
        return [int(str(end)) for end in ends]
    now = _checked(server, "TIME", server.ask(("TIME",))[0])  # before Redis 7
    assert isinstance(now, list)
    ttls = [int(str(_checked(server, "PTTL", ttl))) for ttl in server.each("PTTL", names)]
    return [ttl if ttl < 0 else int(now[0]) * 1000 + int(now[1]) // 1000 + ttl for ttl in ttls]


def _checked(server: _Server, request: str, reply: object) -> object:
    if isinstance(reply, ReplyError):
        raise InputError(f"{server.address} refused {request}: {ascii(str(reply))[1:-1]}")
    return reply
