"""TLS on a node's port. Nodes authenticate each other with certificates of one CA; clients use a password instead.

`--tls DIR` names a directory with `authority.pem`, the CA certificate, which is the same on all nodes; `node.pem`, this
node's certificate from that CA; and `node.key`, its private key. `docs/cluster.md` explains how to create them.
The names of a Kubernetes TLS secret work too: `ca.crt`, `tls.crt` and `tls.key`.

Only clients verify the host names in a certificate. Nodes do not: a peer with a certificate from the CA and a member's
data directory is that member, at any address.

A cluster with its own CA (`--secure`) keeps the same files in each node's data directory
(`server.security.credentials`). In such a cluster, a node is identified by its key.
"""

import re
import socket
import ssl
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple, Never, TypeAlias

from protocol.net.certificate_validity import Validity, validity_of
from protocol.net.errors import ClusterError
from protocol.net.tls_socket import TlsSocket
from util.presence import exists
from util.program_name import quoted
from util.text_files import unmarked
from util.tls_context import node_context
from util.wording import reason_of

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
_UNCHAINED: Final = f"{_FOREIGN}, or lacks the intermediate certificates that must follow it in its file"
_MISNAMED: Final = "does not match the host name or address"
_BY_CODE: Final[Mapping[int, str]] = {
    2: "was issued by an intermediate CA whose root is missing; append the root certificate to the CA file",
    9: _EARLY,
    10: _EXPIRED,
    18: _FOREIGN,
    19: _FOREIGN,
    20: _UNCHAINED,
    21: _FOREIGN,
    26: "has the wrong extended key usage: it must allow both client and server authentication",
    62: _MISNAMED,
    64: _MISNAMED,
}
"""Error texts by OpenSSL's X509_V_ERR_* code, as found in `SSLCertVerificationError.verify_code`."""

_CERTIFICATE_ALERTS: Final[Mapping[str, str]] = {
    "TLSV1_ALERT_UNKNOWN_CA": "the peer reports that this node's certificate was not issued by its CA",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "the peer reports that this node's certificate has expired",
    "SSLV3_ALERT_BAD_CERTIFICATE": "the peer rejects this node's certificate; check its host names and validity period",
}
_ALERTS: Final[Mapping[str, str]] = {
    **_CERTIFICATE_ALERTS,
    "WRONG_VERSION_NUMBER": "the peer does not use TLS, but this node requires it; start all nodes with TLS, or none",
}

DAMAGED: Final = "TLS has detected damaged data (check the network hardware)"
_BAD_MAC: Final = frozenset({"DECRYPTION_FAILED_OR_BAD_RECORD_MAC", "SSLV3_ALERT_BAD_RECORD_MAC"})
_BAD_RECORD: Final = frozenset(
    {
        "BAD_RECORD_TYPE",
        "ENCRYPTED_LENGTH_TOO_LONG",
        "PACKET_LENGTH_TOO_LONG",
        "RECORD_LAYER_FAILURE",
        "WRONG_VERSION_NUMBER",
    }
)
"""OpenSSL's reasons for a malformed record. In a handshake, they more likely mean that the peer does not use TLS."""


DiskIdReader: TypeAlias = Callable[[bytes], str]
"""A function that derives a node's disk id from the public key in its DER certificate; raises ClusterError."""


class TlsFiles(NamedTuple):
    """The paths of a node's CA certificate, certificate and key."""

    authority: Path
    certificate: Path
    key: Path


def tls_files(directory: Path) -> TlsFiles:
    """Return the files in `directory`. Each has our name or, if only that exists, its name in a Kubernetes secret."""

    def either(ours: str, other: str) -> Path:
        try:
            return directory / (other if exists(directory / other) and not exists(directory / ours) else ours)
        except OSError:  # reading the file reports the error
            return directory / ours

    return TlsFiles(either(CA_CERTIFICATE, "ca.crt"), either(CERTIFICATE, "tls.crt"), either(KEY, "tls.key"))


class _NewestContext(ssl.SSLContext):
    """A listener's context, which creates each connection in the context of the latest reload.

    A switch in the SNI callback would keep the first context's sessions, which resume without a certificate check.
    """

    newest: Callable[[], ssl.SSLContext]

    def wrap_socket(self, *arguments: Any, **options: Any) -> ssl.SSLSocket:  # noqa: ANN401  # only passed on
        return self.newest().wrap_socket(*arguments, **options)

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:  # noqa: ANN401  # only passed on
        return self.newest().wrap_bio(*arguments, **options)


class Tls:
    """A node's TLS contexts for outbound and inbound connections; thread-safe.

    In a cluster that identifies nodes by their keys, `owner` maps a certificate to a disk id, and `trusts`, which the
    node's `Network` sets, checks that the disk id is a member's. With `only_accepts`, the certificate serves only
    clients, so it need not allow client authentication.
    """

    def __init__(self, directory: Path, owner: DiskIdReader | None = None, *, only_accepts: bool = False) -> None:
        self._only_accepts: Final = only_accepts
        self._directory: Final = directory
        self._owner: Final = owner
        self.trusts: Callable[[str], bool] = lambda _: True
        self._newest = _contexts(directory, only_accepts=only_accepts)
        self.validity = self._read_validity()
        """The validity of the certificate in use."""
        self.fault = ""
        """The reason why the files cannot be loaded any more, if any. The `CertificateReloader` sets it."""
        self.accepting: Final = _NewestContext(ssl.PROTOCOL_TLS_SERVER)
        self.accepting.newest = lambda: self._newest[1]

    def reload(self) -> None:
        """Reload the files for future connections. On ClusterError, the previous certificate stays in use."""
        self._newest = _contexts(self._directory, only_accepts=self._only_accepts)
        self.validity = self._read_validity()

    def _read_validity(self) -> Validity | None:
        files = tls_files(self._directory)
        return validity_of(files.certificate, files.authority)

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


def _contexts(directory: Path, *, only_accepts: bool) -> tuple[ssl.SSLContext, ssl.SSLContext]:
    """Build and test the client and the server context, in that order; raises ClusterError."""
    files = tls_files(directory)
    try:
        for path in files:
            _check_encoding(path, is_key=path == files.key)
        dialling = _context(files, accepts=False)
        accepting = _context(files, accepts=True)
    except OSError as error:
        raise ClusterError(f"Cannot read {error.filename or directory}: {(error.strerror or '').lower()}.") from None
    if only_accepts:
        accepting.verify_mode = ssl.CERT_NONE
    try:
        _handshake_with_self(dialling, accepting)
    except ssl.SSLError as error:
        cause = describe_tls_error(error, "this certificate").replace(CA_CERTIFICATE, files.authority.name)
        raise ClusterError(f"{files.certificate}: {cause}.") from None
    return dialling, accepting


def _check_encoding(path: Path, *, is_key: bool) -> None:
    """Raise OSError for an unreadable file, and ClusterError for a format that must be converted to PEM first.

    OpenSSL's errors name neither the file nor the format.
    """
    try:
        content, name = unmarked(path.read_bytes()), quoted(path)
    except UnicodeError as error:
        raise ClusterError(f"{path} is {error}.") from None
    if b"-----BEGIN PKCS7-----" in content:
        kind, command = "a PKCS #7 bundle", f"pkcs7 -print_certs -in {name}"
    elif not content.startswith((b"\x30\x81", b"\x30\x82", b"\x30\x80")):  # a long ASN.1 sequence
        return
    elif b"\x02\x01\x03\x30" in content[:8]:  # version 3, then the content
        kind, command = "a PKCS #12 archive", f"pkcs12 {'-nocerts -nodes' if is_key else '-nokeys'} -in {name}"
    elif b"\x06\x09\x2a" in content[:7]:  # the object ID of the content type
        kind, command = "a PKCS #7 bundle", f"pkcs7 -inform DER -print_certs -in {name}"
    else:
        kind, command = "in DER format", f"{'pkey' if is_key else 'x509'} -inform DER -in {name}"
    raise ClusterError(f"{path} is {kind}; replace it with the output of `openssl {command}`.")


def describe_authority(path: Path) -> str:
    """Return the reason why OpenSSL has refused a CA file."""
    try:
        _check_encoding(path, is_key=False)
        content = path.read_bytes()
    except ClusterError as error:
        return str(error)
    except OSError as error:
        return f"Cannot read {path}: {reason_of(error)}."
    if b"CERTIFICATE-----" not in content:
        return f"{path} contains no certificate."
    if joined := re.search(rb"[^\r\n]-----BEGIN ", unmarked(content)):
        line = joined.string.count(b"\n", 0, joined.start()) + 1
        return f"{path} has other characters before -----BEGIN in line {line}; each certificate must begin a new line."
    return f"{path} has a certificate that is damaged or cut off; copy the file again."


def _context(files: TlsFiles, *, accepts: bool) -> ssl.SSLContext:
    def refuse_passphrase() -> Never:
        """Raise ClusterError for an encrypted key. Without this callback, OpenSSL would prompt on the terminal."""
        raise ClusterError(f"Cannot load {files.key}: {ENCRYPTED}.")

    try:
        context = node_context(files.authority, accepts=accepts)
    except ssl.SSLError:
        raise ClusterError(describe_authority(files.authority)) from None
    context.sslsocket_class = TlsSocket
    context.check_hostname = False
    context.options |= ssl.OP_NO_RENEGOTIATION
    # Replies can still be sent after a half-close without close_notify. Framing detects truncated requests.
    context.options |= getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
    context.verify_mode = ssl.CERT_OPTIONAL if accepts else ssl.CERT_REQUIRED
    try:
        context.load_cert_chain(files.certificate, files.key, password=refuse_passphrase)
    except ssl.SSLError as error:
        if error.reason in {"KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"}:
            is_chain = files.certificate.read_bytes().count(b"-----BEGIN CERTIFICATE") > 1
            order = "; the node's own certificate must come first in that file" if is_chain else ""
            raise ClusterError(f"{files.key} does not match {files.certificate}{order}.") from None
        if error.reason in {"EE_KEY_TOO_SMALL", "CA_KEY_TOO_SMALL", "CA_MD_TOO_WEAK"}:
            raise ClusterError(f"{files.certificate} has a key that is too short, or a SHA-1 signature.") from None
        raise ClusterError(
            f"{files.key.parent} has no valid certificate in {files.certificate.name}, or no valid key in "
            f"{files.key.name}."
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


def is_damage(error: OSError) -> bool:
    """Return True if an established TLS connection has failed because its data was changed on the way."""
    return isinstance(error, ssl.SSLError) and error.reason in _BAD_MAC | _BAD_RECORD


def is_certificate_error(error: Exception) -> bool:
    """Return True if a handshake has failed because either side has rejected the other's certificate."""
    is_alert = isinstance(error, ssl.SSLError) and getattr(error, "reason", None) in _CERTIFICATE_ALERTS
    return is_alert or isinstance(error, ssl.SSLCertVerificationError)


def describe_tls_error(error: ssl.SSLError, whose: str = "its certificate") -> str:
    """Return an operator's explanation of a TLS error; `whose` names the certificate that failed verification."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{whose} {_BY_CODE.get(error.verify_code, error.verify_message)}"
    if error.reason in _BAD_MAC:
        return DAMAGED
    return _ALERTS.get(error.reason or "", f"TLS handshake failed ({error.reason or error})")
