"""TLS on a node's port. Nodes authenticate each other with certificates of one CA; clients use a password instead.

`--tls DIR` names a directory with `authority.pem`, the CA certificate, which is the same on all nodes; `node.pem`, this
node's certificate from that CA; and `node.key`, its private key. `docs/cluster.md` explains how to create them.

Only clients verify the host names in a certificate. Nodes do not: a peer with a certificate from the CA and a member's
data directory is that member, at any address.

A cluster with its own CA (`--secure`) keeps the same files in each node's data directory
(`server.security.credentials`). In such a cluster, a node is identified by its key.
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
"""File name of the CA's private key, which only nodes of a cluster with its own CA (`--secure`) have."""

CREDENTIALS_DIR: Final = "secure"
"""Subdirectory of the data directory that holds the keys and certificates of a `--secure` node."""

PASSWORD_FILE: Final = "password"  # noqa: S105  # a file name
"""File name of the client password, which is stored next to the certificates."""

ENCRYPTED: Final = "the key is encrypted, and passphrases are not supported; decrypt it with `openssl pkey`"

_EXPIRED: Final = "has expired according to this machine's clock"
_EARLY: Final = "is not valid yet according to this machine's clock"
_FOREIGN: Final = f"was not issued by the CA in {CA_CERTIFICATE}"
_MISNAMED: Final = "does not match the host name or address"
_BY_CODE: Final[Mapping[int, str]] = {
    9: _EARLY,
    10: _EXPIRED,
    18: _FOREIGN,
    19: _FOREIGN,
    20: _FOREIGN,
    21: _FOREIGN,
    26: "has the wrong extended key usage: it must allow both client and server authentication",
    62: _MISNAMED,
    64: _MISNAMED,
}
"""Error texts by OpenSSL's X509_V_ERR_* code, as found in `SSLCertVerificationError.verify_code`."""

_ALERTS: Final[Mapping[str, str]] = {
    "TLSV1_ALERT_UNKNOWN_CA": "the peer reports that this node's certificate was not issued by its CA",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "the peer reports that this node's certificate has expired",
    "SSLV3_ALERT_BAD_CERTIFICATE": "the peer rejects this node's certificate; check its host names and validity period",
    "WRONG_VERSION_NUMBER": "the peer does not use TLS, but this node requires it; start all nodes with TLS, or none",
}


DiskIdReader: TypeAlias = Callable[[bytes], str]
"""A function that derives a node's disk id from the public key in its DER certificate; raises ClusterError."""


class Tls:
    """A node's TLS contexts for outbound and inbound connections; thread-safe.

    In a cluster that identifies nodes by their keys, `owner` maps a certificate to a disk id, and `trusts`, which the
    node's `Network` sets, checks that the disk id is a member's.
    """

    def __init__(self, directory: Path, owner: DiskIdReader | None = None) -> None:
        self._directory: Final = directory
        self._owner: Final = owner
        self.trusts: Callable[[str], bool] = lambda _: True
        self._newest = _contexts(directory)
        self.accepting: Final = self._newest[1]
        self.accepting.sni_callback = self._use_newest

    def reload(self) -> None:
        """Reload the files for future connections. On ClusterError, the previous certificate stays in use."""
        self._newest = _contexts(self._directory)

    def _use_newest(self, stream: ssl.SSLObject, _name: str | None, _context: ssl.SSLContext) -> None:
        """Switch an inbound handshake to the latest certificate. OpenSSL calls this even without an SNI name."""
        stream.context = self._newest[1]

    def dial(self, stream: socket.socket) -> ssl.SSLSocket:
        """Perform the client handshake with a peer; raises OSError, or ClusterError if the peer is not a member."""
        secured = wrap_client(self._newest[0], stream)
        try:
            self._check(secured)
        except ClusterError:
            secured.close()
            raise
        return secured

    def _check(self, secured: ssl.SSLSocket) -> None:
        owner = self.owner(secured)
        if owner is not None and not self.trusts(owner):
            raise ClusterError("the server's key does not belong to any known member")

    def owner(self, stream: socket.socket) -> str | None:
        """Return the disk id derived from the peer's certificate, or None if nodes are not identified by their keys.

        Raises ClusterError if the peer has presented no certificate.
        """
        certificate = stream.getpeercert(binary_form=True) if isinstance(stream, ssl.SSLSocket) else None
        if not certificate:
            raise ClusterError("nodes must present a certificate, but the peer presented none")
        return None if self._owner is None else self._owner(certificate)


def tls_from(directory: Path, owner: DiskIdReader | None = None) -> Tls:
    """Load the certificates and the key in `directory`; raises ClusterError if a file is missing or invalid."""
    return Tls(directory, owner)


def _contexts(directory: Path) -> tuple[ssl.SSLContext, ssl.SSLContext]:
    """Build and test the client and the server context, in that order; raises ClusterError."""
    try:
        for name in (CA_CERTIFICATE, CERTIFICATE, KEY):
            (directory / name).read_bytes()  # OpenSSL's errors do not name the file
        dialling = _context(directory, ssl.PROTOCOL_TLS_CLIENT)
        accepting = _context(directory, ssl.PROTOCOL_TLS_SERVER)
    except OSError as error:
        raise ClusterError(f"Cannot read {error.filename or directory}: {(error.strerror or '').lower()}.") from None
    try:
        _handshake_with_self(dialling, accepting)
    except ssl.SSLError as error:
        raise ClusterError(f"{directory / CERTIFICATE}: {describe_tls_error(error, 'this certificate')}.") from None
    return dialling, accepting


def _context(directory: Path, protocol: int) -> ssl.SSLContext:
    def refuse_passphrase() -> Never:
        """Raise ClusterError for an encrypted key. Without this callback, OpenSSL would prompt on the terminal."""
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
        raise ClusterError(f"{directory / CA_CERTIFICATE} contains no certificate.") from None
    try:
        context.load_cert_chain(directory / CERTIFICATE, directory / KEY, password=refuse_passphrase)
    except ssl.SSLError as error:
        if error.reason == "KEY_VALUES_MISMATCH":
            raise ClusterError(f"{directory / KEY} does not match {directory / CERTIFICATE}.") from None
        raise ClusterError(
            f"{directory} has no valid certificate in {CERTIFICATE}, or no valid key in {KEY}."
        ) from None
    return context


def _handshake_with_self(dialling: ssl.SSLContext, accepting: ssl.SSLContext) -> None:
    """Run an in-memory handshake, to detect a certificate that peers would reject; raises SSLError."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = dialling.wrap_bio(down, up)
    server = accepting.wrap_bio(up, down, server_side=True)
    for side in (client, server, client, server):
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            continue


def wrap_client(context: ssl.SSLContext, stream: socket.socket) -> ssl.SSLSocket:
    """Perform the TLS client handshake on a connected socket; raises OSError."""
    stream.getpeername()  # fail early: `wrap_socket` leaks its socket if the peer has already disconnected
    return context.wrap_socket(stream)


def describe_tls_error(error: ssl.SSLError, whose: str = "its certificate") -> str:
    """Return an operator's explanation of a TLS error; `whose` names the certificate that failed verification."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{whose} {_BY_CODE.get(error.verify_code, error.verify_message)}"
    return _ALERTS.get(error.reason or "", f"TLS handshake failed ({error.reason or error})")
