"""The credential provider of a cluster that has its own CA and issues its own certificates (`--secure`)."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from protocol.net.address import HostPort
from protocol.net.cert_renewal import CHECK_INTERVAL_S, CertificateReloader
from protocol.net.tls import PASSWORD_FILE, Tls, tls_from
from server.security.ca import owner_of
from server.security.credentials import Credentials
from server.security.invite_server import InviteServer
from server.security.invite_service import InviteServiceFactory
from server.security.provider import FileProvider

CHECKS_PER_VALIDITY: Final = 30
"""Minimum number of renewal checks within the validity period of a certificate."""


class ManagedProvider:
    """The `CredentialProvider` that creates and renews the node's certificate itself.

    With `founds`, this node starts a new cluster and creates its CA. The password in `file` replaces the stored one.
    """

    def __init__(self, credentials: Credentials, address: HostPort, file: Path | None, *, founds: bool) -> None:
        self.tls: Tls | None = None
        self._given: Final = FileProvider(None, file)
        self.password = self._last_given = self._given.password
        self.folder: Path | None = credentials.folder
        self.password_file: Path | None = credentials.folder / PASSWORD_FILE
        self._credentials: Final = credentials
        self._address: Final = address
        self._founds: Final = founds

    @property
    def disk(self) -> str | None:
        """The disk id that the data directory must have, derived from the node's key."""
        return self._credentials.disk

    def begin(self) -> None:
        """Create the node's key, and the CA if this is the first node. An invited node gets the CA on joining."""
        self._credentials.ensure_key()
        if self._founds:
            self._credentials.create_secrets(self.password)
        if self._credentials.has_secrets:
            self.complete()

    def complete(self) -> None:
        """Issue the node's certificate and load TLS and the password, unless that is done. Requires the CA."""
        if self.tls is None:
            self._credentials.renew(self._address)
            self.tls = tls_from(self._credentials.folder, owner_of)
            if self.password is not None:
                self._credentials.store_password(self.password)
            self.password = self._credentials.password

    def current_password(self) -> bytes | None:
        """Read the stored password, after replacing it if `--password-file` has changed."""
        if (given := self._given.current_password()) is not None and given != self._last_given:
            self._credentials.store_password(given)
            self._last_given = given
        return self._credentials.password

    def start_renewal(self, log: Callable[[str], None]) -> None:
        """Start the thread that renews the certificate before it expires."""
        if self.tls is not None:
            renew = partial(self._credentials.renew, self._address)
            every_s = min(CHECK_INTERVAL_S, self._credentials.validity.total_seconds() / CHECKS_PER_VALIDITY)
            CertificateReloader(self._credentials.folder, self.tls, log, renew).start(every_s)

    def invite_service_factory(self, address: HostPort) -> InviteServiceFactory:
        """Return the factory of an `InviteServer`: every member can invite new nodes."""
        assert self.tls is not None
        return partial(InviteServer, address, self._credentials, self.tls)
