"""The folder `secure` of a node whose cluster has an authority of its own: keys, certificates, and clients' password.

| File | What it is |
|---|---|
| `authority.pem`, `authority.key` | the cluster's authority, the same at all members: each of them can invite others |
| `node.key` | this node's key, after which its directory is named (`server.security.ca`) |
| `node.pem` | its certificate, which it signs itself, and renews while it runs |
| `password` | clients must give it: the last that the command line has named, or one that was drawn by chance |

With it, the folder is a directory for `--tls` of the commands that ask nodes.
"""

import secrets
import socket
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Final, TypeVar

from server.net.address import Address
from server.net.errors import ClusterError
from server.net.tls import CA_CERTIFICATE, CA_KEY, CERTIFICATE, KEY, PASSWORD_FILE
from server.security.ca import disk_of, fingerprint, is_current, new_authority, new_key, proof_of, sign_certificate
from server.security.provider import read_password
from storage.atomic_file import MODE_PRIVATE, MODE_PUBLIC, write_atomically
from storage.schema import PRIVATE, sync

LOOPBACK_NAMES: Final = ("localhost", "127.0.0.1", "::1")
"""So clients of the same machine find a node, too."""


T = TypeVar("T")


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSecrets:
    """What all members have, and newcomers get: the authority's certificate and key, and clients' password."""

    authority: bytes
    authority_key: bytes
    password: bytes


class Credentials:
    """The files of one node, in `folder`; whatever is wrong with them raises ClusterError."""

    def __init__(self, folder: Path, validity: timedelta, names: tuple[str, ...] = ()) -> None:
        """Its certificates are good for as long as `validity`, also where clients call it by one of `names`."""
        self.folder: Final = folder
        self.validity: Final = validity
        self._names: Final = names

    def ensure_key(self) -> None:
        """Have a key of its own: it is made when there is none."""
        if not (self.folder / KEY).exists():
            try:
                for each in (self.folder.parent, self.folder):
                    each.mkdir(PRIVATE, parents=True, exist_ok=True)
                    sync(each.parent)
            except OSError as error:
                raise ClusterError(f"{self.folder} cannot be made: {error.strerror}.") from None
            self._keep(KEY, new_key())

    @property
    def disk(self) -> str:
        """What the node's directory is called, after its key."""
        return self._of(KEY, disk_of)

    @property
    def proof(self) -> str:
        """What only this node can say of itself."""
        return self._of(KEY, proof_of)

    @property
    def fingerprint(self) -> str:
        """That of the authority."""
        return self._of(CA_CERTIFICATE, fingerprint)

    @property
    def has_secrets(self) -> bool:
        """Whether this node has what all members have."""
        return (self.folder / CA_CERTIFICATE).exists()

    @property
    def cluster_secrets(self) -> ClusterSecrets:
        """What newcomers get."""
        return ClusterSecrets(
            authority=self._read(CA_CERTIFICATE), authority_key=self._read(CA_KEY), password=self.password
        )

    @property
    def password(self) -> bytes:
        """What clients must give."""
        return read_password(self.folder / PASSWORD_FILE)

    def create_secrets(self, password: bytes | None) -> None:
        """Be the first of a cluster: make what is not there yet. Without a `password`, one is drawn by chance."""
        if not self.has_secrets:
            key = new_key()
            word = password or secrets.token_hex(32).encode()
            self.store_secrets(ClusterSecrets(authority=new_authority(key), authority_key=key, password=word))

    def store_secrets(self, cluster_secrets: ClusterSecrets) -> None:
        """Keep what all members have; `authority.pem` comes last, so who has that has all."""
        self.store_password(cluster_secrets.password)
        self._keep(CA_KEY, cluster_secrets.authority_key)
        self._keep(CA_CERTIFICATE, cluster_secrets.authority, MODE_PUBLIC)

    def store_password(self, password: bytes) -> None:
        """Clients must give this from now on, and newcomers get it."""
        self._keep(PASSWORD_FILE, password + b"\n")

    def discard_secrets(self) -> None:
        """The node belongs to its cluster no more: what all members have goes, and it has a password for itself."""
        try:
            (self.folder / CA_KEY).unlink(missing_ok=True)
        except OSError as error:
            raise ClusterError(f"{self.folder / CA_KEY} cannot be removed: {error.strerror}.") from None
        self.store_password(secrets.token_hex(32).encode())

    def renew(self, address: Address) -> bool:
        """Sign a new certificate for the node at `address`, if the one that is there will not do; whether it did."""
        hosts = tuple(dict.fromkeys(map(_ascii, (address.host, *self._names, socket.gethostname(), *LOOPBACK_NAMES))))
        authority = self._read(CA_CERTIFICATE)
        known = self._read(CERTIFICATE) if (self.folder / CERTIFICATE).exists() else b""
        if is_current(known, hosts, self.validity, authority) or (known and not (self.folder / CA_KEY).exists()):
            return False
        self._of(KEY, disk_of)  # so that an unusable node key is not blamed on the authority's
        key = self._read(KEY)
        new = self._of(CA_KEY, lambda signer: sign_certificate(key, hosts, self.validity, authority, signer))
        self._keep(CERTIFICATE, new, MODE_PUBLIC)
        return True

    def _of(self, name: str, find: Callable[[bytes], T]) -> T:
        """What can be found out from a file; whatever is wrong with it is told with its name."""
        content = self._read(name)
        try:
            return find(content)
        except ClusterError as error:
            raise ClusterError(f"{self.folder / name} is of no use: {error}.") from None

    def _read(self, name: str) -> bytes:
        try:
            return (self.folder / name).read_bytes()
        except OSError as error:
            raise ClusterError(f"{self.folder / name} cannot be read: {(error.strerror or '').lower()}.") from None

    def _keep(self, name: str, content: bytes, mode: int = MODE_PRIVATE) -> None:
        try:
            write_atomically(self.folder / name, content, mode)
        except OSError as error:
            raise ClusterError(f"{self.folder / name} cannot be written: {error.strerror}.") from None


def _ascii(host: str) -> str:
    """As certificates have names."""
    try:
        return host.encode("idna").decode("ascii") if not host.isascii() else host
    except UnicodeError:
        raise ClusterError(f"{host!r} is no name that a certificate could have.") from None
