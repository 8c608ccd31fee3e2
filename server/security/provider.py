"""Credential providers, which supply a node's TLS files and client password: the interface, and the one for files."""

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from protocol.net.address import HostPort
from protocol.net.bind import check_protected, is_loopback
from protocol.net.cert_renewal import CertificateReloader
from protocol.net.errors import ClusterError
from protocol.net.tls import Tls, tls_from
from server.security.invite_service import InviteServiceFactory, NoInviteService
from util.text_files import can_read_again, read_input, unmarked
from util.wording import reason_of


class CredentialProvider(Protocol):
    """The source of a node's certificates and client password. Some may be available only once it is a member."""

    tls: Tls | None
    password: bytes | None
    folder: Path | None
    """The folder with the CA certificate by which clients verify the node; None without TLS."""
    password_file: Path | None

    @property
    def disk(self) -> str | None:
        """The disk id that the data directory must have; None if any is allowed."""

    def begin(self) -> None:
        """Create the credentials that the node needs to form or join a cluster; raises ClusterError."""

    def complete(self) -> None:
        """Load the remaining credentials once the node is a member; raises ClusterError."""

    def current_password(self) -> bytes | None:
        """Read the password again, if it came from a regular file; raises ClusterError."""

    def start_renewal(self, log: Callable[[str], None]) -> None:
        """Start picking up new certificates in the background while the node runs."""

    def invite_service_factory(self, address: HostPort) -> InviteServiceFactory:
        """Return the factory of the `InviteService` for this node, which invited nodes reach at `address`."""


class FileProvider:
    """The `CredentialProvider` for `--tls` and `--password-file`, both optional on loopback.

    Raises ClusterError for invalid files.
    """

    disk = None

    def __init__(self, folder: Path | None, password_file: Path | None) -> None:
        self.folder = folder
        self.password_file = password_file
        self.tls: Tls | None = None if folder is None else tls_from(folder)
        self.password = None if password_file is None else read_password(password_file)
        self._reloaded = password_file if password_file is not None and can_read_again(password_file) else None

    def current_password(self) -> bytes | None:
        """Read `--password-file` again, if it is a regular file."""
        return self.password if self._reloaded is None else read_password(self._reloaded)

    def check(self, address: HostPort) -> None:
        """Raise ClusterError if other machines can reach `address` and TLS or the password is missing."""
        check_protected(address, self.tls)
        if self.password is None and not is_loopback(address.host):
            raise ClusterError(
                f"{address} is reachable from other machines, and anyone could read and write all data; "
                "add --password-file."
            )

    def begin(self) -> None:
        """Do nothing, since the constructor has loaded the files."""

    def complete(self) -> None:
        """Do nothing, since no credential depends on membership."""

    def start_renewal(self, log: Callable[[str], None]) -> None:
        """Start the thread that reloads the `--tls` files when the operator replaces them."""
        if self.folder is not None and self.tls is not None:
            CertificateReloader(self.folder, self.tls, log).start()

    def invite_service_factory(self, address: HostPort) -> InviteServiceFactory:
        """Return the factory of a `NoInviteService`: without the CA key, this node cannot invite others."""
        del address
        return lambda _join, _identity: NoInviteService()


def read_password(path: Path) -> bytes:
    """Read the client password from a file; raises ClusterError, also for an empty one, which would admit anyone."""
    try:
        password = unmarked(read_input(path)).rstrip(b"\r\n")
    except OSError as error:
        raise ClusterError(f"Cannot read {path}: {reason_of(error)}.") from None
    except UnicodeError as error:
        raise ClusterError(f"{path} is {error}.") from None
    if not password:
        raise ClusterError(f"{path} is empty; it must contain the password.")
    return password
