"""TLS on a node's port: nodes show each other certificates of one authority, clients give a password instead.

`--tls DIR` names a directory with `authority.pem`, the certificate of the authority, the same on all nodes; `node.pem`,
a certificate of this node from that authority; and `node.key`, its private key. `docs/cluster.md` says how to make
them.

The names are for clients, which compare them with what they have dialled. Nodes do not: one that has a certificate of
the authority, and the directory of a member, is that member, wherever it is.

A cluster that makes its certificates itself has the same files in each node's directory (`server.security.credentials`). There,
a node is known by its key.
"""

import socket
import ssl
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, Never, TypeAlias

from server.net.errors import ClusterError

CA_CERTIFICATE: Final = "authority.pem"
CERTIFICATE: Final = "node.pem"
KEY: Final = "node.key"
CA_KEY: Final = "authority.key"
"""Only where the cluster makes its certificates itself."""

CREDENTIALS_DIR: Final = "secure"
"""Where they are then, in a node's directory."""

PASSWORD_FILE: Final = "password"  # noqa: S105  # a file name
"""So the file beside the certificates is called that clients need."""

ENCRYPTED: Final = "the key is encrypted, and passphrases are not supported; decrypt it with `openssl pkey`"

_EXPIRED: Final = "has expired, by this machine's clock"
_EARLY: Final = "is not valid yet, by this machine's clock"
_FOREIGN: Final = f"is not from the authority of {CA_CERTIFICATE}"
_MISNAMED: Final = "is not for the name or address that was dialled"
_BY_CODE: Final[Mapping[int, str]] = {
    9: _EARLY,
    10: _EXPIRED,
    18: _FOREIGN,
    19: _FOREIGN,
    20: _FOREIGN,
    21: _FOREIGN,
    26: "is not for this purpose: it must serve both sides, client and server",
    62: _MISNAMED,
    64: _MISNAMED,
}
"""X509_V_ERR_* of OpenSSL, as `verify_code` has them."""

_ALERTS: Final[Mapping[str, str]] = {
    "TLSV1_ALERT_UNKNOWN_CA": "it says that this node's certificate is not from its authority",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "it says that this node's certificate has expired",
    "SSLV3_ALERT_BAD_CERTIFICATE": "it does not accept this node's certificate: its names, or the time",
    "WRONG_VERSION_NUMBER": "it speaks no TLS, and this node speaks nothing else; start all nodes alike",
}


DiskIdReader: TypeAlias = Callable[[bytes], str]
"""From a certificate in DER to the name of the directory whose key it shows; raises ClusterError."""


class Tls:
    """What both sides of a connection need; any thread may use it.

    Where nodes are known by their keys, `owner` says whose one is, and `trusts` whether that is a member; the node's
    network sets it.
    """

    def __init__(self, directory: Path, owner: DiskIdReader | None = None) -> None:
        self._directory: Final = directory
        self._owner: Final = owner
        self.trusts: Callable[[str], bool] = lambda _: True
        self._newest = _contexts(directory)
        self.accepting: Final = self._newest[1]
        self.accepting.sni_callback = self._show_newest

    def reload(self) -> None:
        """Take the files as they are now for all connections to come; raises ClusterError, and keeps what it has."""
        self._newest = _contexts(self._directory)

    def _show_newest(self, stream: ssl.SSLObject, _name: str | None, _context: ssl.SSLContext) -> None:
        """Called at the begin of each connection that has come, with a name or without."""
        stream.context = self._newest[1]

    def dial(self, stream: socket.socket) -> ssl.SSLSocket:
        """Speak TLS with a node that was dialled; raises OSError, and ClusterError when that is no member."""
        safe = wrap_client(self._newest[0], stream)
        try:
            self._check(safe)
        except ClusterError:
            safe.close()
            raise
        return safe

    def _check(self, safe: ssl.SSLSocket) -> None:
        owner = self.owner(safe)
        if owner is not None and not self.trusts(owner):
            raise ClusterError("who answers there shows the key of no member that is known here")

    def owner(self, stream: socket.socket) -> str | None:
        """The name of the directory whose key the other side has shown; None where nodes are not known by their keys.

        Raises ClusterError when it has shown no certificate.
        """
        shown = stream.getpeercert(binary_form=True) if isinstance(stream, ssl.SSLSocket) else None
        if not shown:
            raise ClusterError("nodes must show a certificate, and it has shown none")
        return None if self._owner is None else self._owner(shown)


def tls_from(directory: Path, owner: DiskIdReader | None = None) -> Tls:
    """What the files of `directory` make possible; raises ClusterError when one of them is of no use."""
    return Tls(directory, owner)


def _contexts(directory: Path) -> tuple[ssl.SSLContext, ssl.SSLContext]:
    """For dialling and for accepting; raises ClusterError."""
    try:
        for name in (CA_CERTIFICATE, CERTIFICATE, KEY):
            (directory / name).read_bytes()  # OpenSSL's errors do not name the file
        dialling = _context(directory, ssl.PROTOCOL_TLS_CLIENT)
        accepting = _context(directory, ssl.PROTOCOL_TLS_SERVER)
    except OSError as error:
        raise ClusterError(f"{error.filename or directory} cannot be read: {(error.strerror or '').lower()}.") from None
    try:
        _handshake_with_self(dialling, accepting)
    except ssl.SSLError as error:
        raise ClusterError(f"{directory / CERTIFICATE}: {describe_tls_error(error, 'this certificate')}.") from None
    return dialling, accepting


def _context(directory: Path, protocol: int) -> ssl.SSLContext:
    def refuse_passphrase() -> Never:
        """Without this callback, OpenSSL would prompt on the terminal."""
        raise ClusterError(f"Cannot load {directory / KEY}: {ENCRYPTED}.")

    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.options |= ssl.OP_NO_RENEGOTIATION
    # Replies can still be sent after a half-close without close_notify. Framing detects truncated requests.
    context.options |= getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
    context.verify_mode = ssl.CERT_REQUIRED if protocol == ssl.PROTOCOL_TLS_CLIENT else ssl.CERT_OPTIONAL
    try:
        context.load_verify_locations(directory / CA_CERTIFICATE)
    except ssl.SSLError:
        raise ClusterError(f"{directory / CA_CERTIFICATE} holds no certificate.") from None
    try:
        context.load_cert_chain(directory / CERTIFICATE, directory / KEY, password=refuse_passphrase)
    except ssl.SSLError as error:
        if error.reason == "KEY_VALUES_MISMATCH":
            raise ClusterError(f"{directory / KEY} does not fit {directory / CERTIFICATE}.") from None
        raise ClusterError(f"{directory} holds no certificate in {CERTIFICATE}, or no key in {KEY}.") from None
    return context


def _handshake_with_self(dialling: ssl.SSLContext, accepting: ssl.SSLContext) -> None:
    """Nobody else will accept a certificate that this node does not accept: raises SSLError."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = dialling.wrap_bio(down, up)
    server = accepting.wrap_bio(up, down, server_side=True)
    for side in (client, server, client, server):
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            continue


def wrap_client(context: ssl.SSLContext, stream: socket.socket) -> ssl.SSLSocket:
    """Speak TLS on a connection that was dialled; raises OSError."""
    stream.getpeername()  # where the other side has gone already, Python forgets to close what it makes
    return context.wrap_socket(stream)


def describe_tls_error(error: ssl.SSLError, whose: str = "its certificate") -> str:
    """What is wrong, for people."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{whose} {_BY_CODE.get(error.verify_code, error.verify_message)}"
    return _ALERTS.get(error.reason or "", f"no TLS is possible with it ({error.reason or error})")
