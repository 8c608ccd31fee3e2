"""A minimal blocking Redis client for one node: it sends requests, then waits for their replies."""

import socket
import ssl
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import hiredis

from client_failover.commands import local_error
from client_failover.identity import ASK_IDENTITY, ASK_INFO, parse_info
from protocol.health.report import RAFT
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.resp_connection import ADMIN_PREFIX, ConnectionClosedError, RespConnection, open_stream
from protocol.net.tls import describe_authority, describe_tls_error
from protocol.resp.constants import DEFAULT_USER
from protocol.resp.errors import ONLY_TLS, TOO_MANY_CLIENTS, UNCONFIRMED
from util.text_files import text_of
from util.tls_context import client_context
from util.wording import reason_of

TIMEOUT_S: Final = 5.0
PING_TIMEOUT_S: Final = 1.0
TIMEOUTS_MAX: Final = 20
"""Maximum wait for one reply, as a multiple of `TIMEOUT_S`: enough for the longest `--election-timeout`."""

LOADING: Final = "LOADING "
"""Prefix of the error reply from a node that has not joined a cluster yet."""


class AccessError(ClusterError):
    """The login or the TLS options are wrong, so a retry would fail too."""


class InfoDeniedError(ClusterError):
    """The user may not run `INFO`."""


class NotReadyError(ClusterError):
    """The address is that of a node which is still starting, so a retry can succeed."""


class UnconfirmedError(NotReadyError):
    """A node rejects all logins until a leader has confirmed that its ACL users are current.

    `missing` describes the loss of quorum, if known.
    """

    def __init__(self, address: HostPort, missing: str) -> None:
        super().__init__(f"{address} cannot confirm the current users{': ' if missing else ' yet'}{missing}.")
        self.missing: Final = missing


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """Client credentials. `authority` is the CA certificate file that verifies the nodes; None without TLS."""

    user: str = DEFAULT_USER
    password: str | None = None
    authority: Path | None = None
    password_file: PasswordFile | None = field(default=None, compare=False)

    def current_password(self) -> str | None:
        """Return the password for a new login, which follows the changes of its file."""
        return self.password if self.password_file is None else self.password_file.read()


@dataclass(slots=True)
class PasswordFile:
    """A regular file, and the `latest` password that it has held."""

    path: Path
    latest: str = field(repr=False)

    def read(self) -> str:
        """Return the file's password; the previous one while it is empty or unreadable, as during a replacement."""
        with suppress(OSError, UnicodeDecodeError):
            self.latest = text_of(self.path.read_bytes()).rstrip("\r\n") or self.latest
        return self.latest


class NodeClient(RespConnection):
    """An authenticated connection to one node. Raises ClusterError if it cannot be opened, or breaks."""

    def __init__(
        self, address: HostPort, access: Access, *, is_binary: bool = False, timeout_s: float | None = None
    ) -> None:
        """Connect and log in. `timeout_s` replaces `TIMEOUT_S`.

        Strings are UTF-8 with surrogate escapes for other bytes, or with `is_binary` Latin-1, which has one character
        per byte.
        """
        self._address: Final = address
        self._access: Final = access
        self._context: Final = None if access.authority is None else tls_context(access.authority)
        try:
            super().__init__(self._connect(timeout_s or TIMEOUT_S), ADMIN_PREFIX)
        except OSError as error:
            raise _connect_error(address, error) from None
        self.set_encoding("utf-8")
        try:
            if access.password is not None or access.user != DEFAULT_USER:
                self.ask("AUTH", access.user, access.current_password() or "")
        except ClusterError:
            self.close()
            raise
        if is_binary:
            self.set_encoding("latin-1")

    def _connect(self, timeout_s: float) -> socket.socket:
        context = self._context
        wrap = None if context is None else partial(context.wrap_socket, server_hostname=self._address.host)
        return open_stream(self._address, timeout_s, wrap)

    def _receive(self) -> bytes:
        """Receive the next bytes of a reply.

        A node with a long election timeout may reply late, so keep waiting while it answers PING on another connection.
        """
        for _ in range(TIMEOUTS_MAX - 1):
            try:
                return super()._receive()
            except TimeoutError:
                with self._connect(PING_TIMEOUT_S) as other:
                    other.sendall(b"PING\r\n")
                    if not other.recv(1):
                        raise
        return super()._receive()

    def ask(self, *words: str) -> object:
        """Send a command and return its reply. Error replies are returned too, but login, TLS and startup
        errors raise.
        """
        return self.ask_all([words])[0]

    def ask_all(self, commands: Sequence[Sequence[str]]) -> list[object]:
        """Send commands as a pipeline, and return their replies as `ask` does."""
        try:
            return list(map(self._checked, self.exchange(commands)))
        except ConnectionClosedError:
            raise ClusterError(f"{self._address} closed the connection.") from None
        except OSError as error:
            raise ClusterError(f"No reply from {self._address}: {error.strerror or error}.") from None
        except hiredis.ProtocolError:
            raise ClusterError(f"{self._address} does not speak the Redis protocol: is it a node's address?") from None

    def is_proxy(self) -> bool:
        """Return True if the address is that of a `typed-raft proxy`, which keeps `SESSION` for itself."""
        return str(self.ask(*ASK_IDENTITY)) == local_error(ASK_IDENTITY)

    def cluster_id(self) -> str:
        """Return the cluster's ID; empty at a proxy if the user may not run `INFO`."""
        if isinstance(reply := self.ask(*ASK_IDENTITY), str):
            return reply.partition(" ")[0]
        if str(reply).startswith("UNAVAILABLE"):
            raise ClusterError(f"{self._address}: {reply}.")
        return parse_info(self.ask(*ASK_INFO)).get("cluster", "")

    def _checked(self, reply: object) -> object:
        """Return a reply, unless it is an error that every command on this connection would get."""
        error = str(reply) if isinstance(reply, hiredis.ReplyError) else ""
        if error.startswith(("NOAUTH", "WRONGPASS")):
            raise AccessError(self._locked_out())
        if error.endswith(ONLY_TLS):
            raise AccessError(f"{self._address} requires TLS: use --tls with the cluster's authority.pem.")
        if error == TOO_MANY_CLIENTS[1:].decode().strip():
            raise ClusterError(f"{self._address} has reached its limit of client connections.")
        if error.startswith(LOADING):
            raise NotReadyError(f"{self._address} is not ready: {error.removeprefix(LOADING)}.")
        if error.startswith(UNCONFIRMED):
            raise UnconfirmedError(self._address, error.removeprefix(UNCONFIRMED).removeprefix("; "))
        return reply

    def _locked_out(self) -> str:
        """Build the message for a missing or wrong password."""
        user = self._access.user
        if self._access.password is not None:
            return f"{self._address} rejected the login of user {user}: check --user and --password-file."
        whose = "a password" if user == DEFAULT_USER else f"the password of user {user}"
        return f"{self._address} requires {whose}: use --password-file."


def tls_context(authority: Path) -> ssl.SSLContext:
    """Create a client TLS context that trusts the CA certificate in the file `authority`."""
    try:
        return client_context(authority)
    except ssl.SSLError:
        raise AccessError(describe_authority(authority)) from None
    except OSError as error:
        raise AccessError(f"Cannot read {authority}: {reason_of(error)}.") from None


def _connect_error(address: HostPort, error: OSError) -> ClusterError:
    """Explain a failed connection attempt in one sentence. A node that starts or stops may close the connection."""
    if isinstance(error, ssl.SSLEOFError | ssl.SSLZeroReturnError | ssl.SSLSyscallError):
        return ClusterError(f"{address} closed the connection during the TLS handshake.")
    if isinstance(error, ssl.SSLError):
        if error.reason == "WRONG_VERSION_NUMBER":
            return AccessError(f"{address} does not use TLS: omit --tls.")
        return AccessError(f"TLS connection to {address} failed: {describe_tls_error(error)}.")
    return ClusterError(f"Cannot connect to {address}: {error.strerror or error}.")


def node_info(client: NodeClient) -> dict[str, str]:
    """Return a node's `INFO server raft health`. Raises ClusterError if it is not a typed-raft node."""
    reply = client.ask("INFO", "server", RAFT, "health")
    if isinstance(reply, hiredis.ReplyError):
        kind = InfoDeniedError if str(reply).startswith("NOPERM") else ClusterError
        raise kind(f"The node rejected INFO: {reply}.")
    facts = parse_info(reply)
    if "cluster" not in facts:
        raise ClusterError("The server is not a typed-raft node: its INFO has no cluster ID.")
    return facts


def members_in(facts: Mapping[str, str]) -> dict[str, HostPort]:
    """Return the members' addresses by node ID, from the fields of `INFO raft`."""
    pairs = (each.split("=", 1) for each in facts.get("members", "").split(",") if each)
    return {node: HostPort.parse(address) for node, address in pairs}


def is_leader_in(facts: Mapping[str, str]) -> bool:
    """Return True if the fields of `INFO raft` are those of a node that regards itself as the leader."""
    return "node" in facts and facts.get("leader") == facts["node"]
