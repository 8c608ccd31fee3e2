"""What protects a node's port: files that were given on the command line, or nothing on loopback."""

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from server.net.address import Address
from server.net.bind import check_protected, is_loopback
from server.net.errors import ClusterError
from server.net.tls import Tls, tls_from
from server.security.cert_renewal import CertificateReloader
from server.security.invite_service import InviteServiceFactory, NoInviteService
from util.text_files import unmarked


class CredentialProvider(Protocol):
    """Certificates and a password; not all of it may be there before the node belongs to a cluster."""

    tls: Tls | None
    password: bytes | None
    folder: Path | None
    """It holds what clients check nodes by."""
    password_file: Path | None

    @property
    def disk(self) -> str | None:
        """What the node's directory must be called; None: whatever it is."""

    def begin(self) -> None:
        """Make what the node needs to enter a cluster; raises ClusterError."""

    def complete(self) -> None:
        """It belongs to one; likewise."""

    def start_renewal(self, log: Callable[[str], None]) -> None:
        """Take new certificates while the node runs."""

    def invite_service_factory(self, address: Address) -> InviteServiceFactory:
        """What lets this node invite others, who find it at `address`."""


class FileProvider:
    """`--tls` and `--password-file`; raises ClusterError for files that are of no use."""

    disk = None

    def __init__(self, folder: Path | None, password_file: Path | None) -> None:
        self.folder = folder
        self.password_file = password_file
        self.tls: Tls | None = None if folder is None else tls_from(folder)
        self.password = None if password_file is None else read_password(password_file)

    def check(self, address: Address) -> None:
        """Raise ClusterError where strangers could listen at `address`, or ask for everything."""
        check_protected(address, self.tls)
        if self.password is None and not is_loopback(address.host):
            raise ClusterError(f"Whoever reaches {address} could read and write everything: give --password-file, too.")

    def begin(self) -> None:
        """All is there."""

    def complete(self) -> None:
        """Likewise."""

    def start_renewal(self, log: Callable[[str], None]) -> None:
        """Whoever has made the files may replace them."""
        if self.folder is not None and self.tls is not None:
            CertificateReloader(self.folder, self.tls, log).start()

    def invite_service_factory(self, address: Address) -> InviteServiceFactory:
        """Nobody here can sign a certificate."""
        del address
        return lambda _join, _identity: NoInviteService()


def read_password(path: Path) -> bytes:
    """What clients must give; raises ClusterError, also for a file that would let everybody in."""
    try:
        password = unmarked(path.read_bytes()).rstrip(b"\r\n")
    except OSError as error:
        raise ClusterError(f"{path} cannot be read: {(error.strerror or str(error)).lower()}.") from None
    except UnicodeDecodeError as error:
        raise ClusterError(f"{path} is no text in {error.encoding.upper()}, as its first bytes say.") from None
    if not password:
        raise ClusterError(f"{path} is empty, and should hold the password.")
    return password
