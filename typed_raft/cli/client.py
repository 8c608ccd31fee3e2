"""A client of nodes, as small as the commands of this package need: one request, one answer."""

import socket
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import hiredis

from kvstore.commands.acl_users import DEFAULT, UNCONFIRMED
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.tls import describe_tls_error
from server.net.tls_handshake import ONLY_TLS

TIMEOUT_S: Final = 5.0
LOADING: Final = "LOADING "
"""So begins what a node answers that belongs to no cluster yet."""


class UnconfirmedError(ClusterError):
    """A node admits nobody, because it cannot confirm the users; `missing` names the unreachable nodes, if it knows."""

    def __init__(self, address: Address, missing: str) -> None:
        super().__init__(f"{address} cannot confirm the current users{': ' if missing else ' yet'}{missing}.")
        self.missing: Final = missing


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """What nodes want to see of a client: `authority` is the file that theirs are checked by, None without TLS."""

    user: str = DEFAULT
    password: str | None = None
    authority: Path | None = None


class NodeClient:
    """A connection to one node; raises ClusterError when it cannot be made, or breaks."""

    def __init__(self, address: Address, access: Access) -> None:
        self._address: Final = address
        self._reader: Final = hiredis.Reader(encoding="utf-8", errors="replace")
        self._access: Final = access
        context = None if access.authority is None else tls_context(access.authority)
        try:
            self._stream = socket.create_connection((address.host, address.port), timeout=TIMEOUT_S)
            if context is not None:
                self._stream = context.wrap_socket(self._stream, server_hostname=address.host)
        except OSError as error:
            if hasattr(self, "_stream"):
                self._stream.close()
            raise ClusterError(f"{address} {_reason(error)}.") from None
        try:
            if access.password is not None or access.user != DEFAULT:
                self.ask("AUTH", access.user, access.password or "")
        except ClusterError:
            self.close()
            raise

    def ask(self, *words: str) -> object:
        """The answer to one command; an error is one, too, unless it says that nobody can be asked so, or here."""
        parts = [word.encode() for word in words]
        request = b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)
        try:
            self._stream.sendall(request)
            while (answer := self._reader.gets()) is False:
                if not (data := self._stream.recv(65_536)):
                    raise ClusterError(f"{self._address} has closed the connection.")
                self._reader.feed(data)
        except OSError as error:
            raise ClusterError(f"{self._address} does not answer: {error.strerror or error}.") from None
        except hiredis.ProtocolError:
            raise ClusterError(f"{self._address} does not speak the Redis protocol: is it a node's address?") from None
        if isinstance(answer, hiredis.ReplyError) and str(answer).startswith(("NOAUTH", "WRONGPASS")):
            raise ClusterError(self._locked_out())
        if isinstance(answer, hiredis.ReplyError) and str(answer).endswith(ONLY_TLS):
            raise ClusterError(f"{self._address} speaks TLS only: give --tls its authority.pem.")
        if isinstance(answer, hiredis.ReplyError) and str(answer).startswith(LOADING):
            raise ClusterError(f"{self._address} cannot be asked yet: {str(answer).removeprefix(LOADING)}.")
        if isinstance(answer, hiredis.ReplyError) and str(answer).startswith(UNCONFIRMED):
            raise UnconfirmedError(self._address, str(answer).removeprefix(UNCONFIRMED).removeprefix("; "))
        return answer

    def _locked_out(self) -> str:
        """What is wrong with the password."""
        user = self._access.user
        if self._access.password is not None:
            return f"{self._address} knows no user {user} with that password: look into --password-file."
        whose = "its password" if user == DEFAULT else f"the password of {user}"
        return f"{self._address} wants {whose}: give --password-file."

    def close(self) -> None:
        """Leave."""
        self._stream.close()


def tls_context(authority: Path) -> ssl.SSLContext:
    """TLS with nodes whose certificates are of that authority."""
    try:
        return ssl.create_default_context(cafile=authority)
    except ssl.SSLError:
        raise ClusterError(f"{authority} holds no certificate.") from None
    except OSError as error:
        raise ClusterError(f"{authority} cannot be read: {(error.strerror or str(error)).lower()}.") from None


def _reason(error: OSError) -> str:
    """Why a node cannot be asked, as a person would say it."""
    if isinstance(error, ssl.SSLError):
        if error.reason == "WRONG_VERSION_NUMBER":
            return "speaks no TLS: ask it without --tls"
        return f"cannot be trusted: {describe_tls_error(error)}"
    return f"cannot be reached: {error.strerror or error}"
