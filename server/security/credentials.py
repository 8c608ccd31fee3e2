"""The `secure` folder of a node whose cluster has its own CA: keys, certificates and the client password.

| File | Content |
|---|---|
| `authority.pem`, `authority.key` | the cluster's CA; all members have both, so that each can invite new nodes |
| `node.key` | this node's private key, from which its disk id is derived (`server.security.ca`) |
| `node.pem` | this node's certificate, which it issues itself and renews while it runs |
| `password` | the client password: the last one given on the command line, or else a random one |

The folder can be passed as `--tls` to the commands that connect to a node.
"""

import secrets
import socket
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import CA_CERTIFICATE, CA_KEY, CERTIFICATE, KEY, PASSWORD_FILE
from server.security.ca import disk_of, fingerprint, is_current, new_authority, new_key, proof_of, sign_certificate
from server.security.provider import read_password
from storage.files.atomic_file import MODE_PRIVATE, MODE_PUBLIC, write_atomically
from storage.schema import PRIVATE, sync
from util.presence import exists

LOOPBACK_NAMES: Final = ("localhost", "127.0.0.1", "::1")
"""Host names added to every node certificate, so that clients on the same machine can verify it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSecrets:
    """The secrets that all members share and an invited node receives: CA certificate, CA key and client password."""

    authority: bytes
    authority_key: bytes
    password: bytes


class Credentials:
    """Reads and writes one node's keys, certificates and password in `folder`; all failures raise ClusterError."""

    def __init__(self, folder: Path, validity: timedelta, names: tuple[str, ...] = ()) -> None:
        """Use `folder`. Certificates are issued for the period `validity`, with `names` as additional host names."""
        self.folder: Final = folder
        self.validity: Final = validity
        self._names: Final = names

    def ensure_key(self) -> None:
        """Create the folder and the node's private key, unless the key exists."""
        if not exists(self.folder / KEY):
            try:
                for each in (self.folder.parent, self.folder):
                    each.mkdir(PRIVATE, parents=True, exist_ok=True)
                    sync(each.parent)
            except OSError as error:
                raise ClusterError(f"Cannot create {self.folder}: {error.strerror}.") from None
            self._write(KEY, new_key())

    @property
    def disk(self) -> str:
        """The node's disk id, derived from its key."""
        return self._parse(KEY, disk_of)

    @property
    def proof(self) -> str:
        """A certificate signing request that proves possession of the node's key."""
        return self._parse(KEY, proof_of)

    @property
    def fingerprint(self) -> str:
        """The SHA-256 fingerprint of the CA certificate, in hexadecimal."""
        return self._parse(CA_CERTIFICATE, fingerprint)

    @property
    def has_secrets(self) -> bool:
        """True once the node has stored the cluster's CA and password."""
        return exists(self.folder / CA_CERTIFICATE)

    @property
    def cluster_secrets(self) -> ClusterSecrets:
        """The CA certificate, CA key and client password, to send to an invited node."""
        return ClusterSecrets(
            authority=self._read(CA_CERTIFICATE), authority_key=self._read(CA_KEY), password=self.password
        )

    @property
    def password(self) -> bytes:
        """The password that clients must authenticate with."""
        return read_password(self.folder / PASSWORD_FILE)

    def create_secrets(self, password: bytes | None) -> None:
        """Create the CA and the password of a new cluster, unless they exist. The default password is random."""
        if not self.has_secrets:
            key = new_key()
            password = password or secrets.token_hex(32).encode()
            self.store_secrets(ClusterSecrets(authority=new_authority(key), authority_key=key, password=password))

    def store_secrets(self, cluster_secrets: ClusterSecrets) -> None:
        """Store the cluster's secrets. `authority.pem` is written last, so its presence means that all are stored."""
        self.store_password(cluster_secrets.password)
        self._write(CA_KEY, cluster_secrets.authority_key)
        self._write(CA_CERTIFICATE, cluster_secrets.authority, MODE_PUBLIC)

    def store_password(self, password: bytes) -> None:
        """Store the password that clients must use from now on, and that invited nodes receive."""
        self._write(PASSWORD_FILE, password + b"\n")

    def discard_secrets(self) -> None:
        """Delete the CA key and replace the password with a random one, after the node was removed from its cluster."""
        try:
            (self.folder / CA_KEY).unlink(missing_ok=True)
        except OSError as error:
            raise ClusterError(f"Cannot delete {self.folder / CA_KEY}: {error.strerror}.") from None
        self.store_password(secrets.token_hex(32).encode())

    def renew(self, address: HostPort) -> bool:
        """Issue a certificate for the node at `address` if it has none or needs a new one; returns True if it did."""
        hosts = tuple(dict.fromkeys(map(_ascii, (address.host, *self._names, socket.gethostname(), *LOOPBACK_NAMES))))
        authority = self._read(CA_CERTIFICATE)
        known = self._read(CERTIFICATE) if exists(self.folder / CERTIFICATE) else b""
        if is_current(known, hosts, self.validity, authority) or (known and not exists(self.folder / CA_KEY)):
            return False
        self._parse(KEY, disk_of)  # so that an invalid node key is not reported as an invalid CA key
        key = self._read(KEY)
        new = self._parse(CA_KEY, lambda signer: sign_certificate(key, hosts, self.validity, authority, signer))
        self._write(CERTIFICATE, new, MODE_PUBLIC)
        return True

    def _parse[T](self, name: str, parse: Callable[[bytes], T]) -> T:
        """Apply `parse` to the content of the file `name`, and add the file's path to any ClusterError."""
        content = self._read(name)
        try:
            return parse(content)
        except ClusterError as error:
            raise ClusterError(f"Cannot use {self.folder / name}: {error}.") from None

    def _read(self, name: str) -> bytes:
        try:
            return (self.folder / name).read_bytes()
        except OSError as error:
            raise ClusterError(f"Cannot read {self.folder / name}: {(error.strerror or '').lower()}.") from None

    def _write(self, name: str, content: bytes, mode: int = MODE_PRIVATE) -> None:
        try:
            write_atomically(self.folder / name, content, mode)
        except OSError as error:
            raise ClusterError(f"Cannot write {self.folder / name}: {error.strerror}.") from None


def _ascii(host: str) -> str:
    """Encode a host name as ASCII (IDNA), as certificates require."""
    try:
        return host.encode("idna").decode("ascii") if not host.isascii() else host
    except UnicodeError:
        raise ClusterError(f"{host!r} is not a valid host name for a certificate.") from None
