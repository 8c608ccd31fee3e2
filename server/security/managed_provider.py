"""What protects a node's port where the cluster makes its certificates itself."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from server.net.address import Address
from server.net.tls import PASSWORD_FILE, Tls, tls_from
from server.security.ca import owner_of
from server.security.cert_renewal import CHECK_INTERVAL_S, CertificateReloader
from server.security.credentials import Credentials
from server.security.invite_server import InviteServer
from server.security.invite_service import InviteServiceFactory

CHECKS_PER_VALIDITY: Final = 30
"""So often in the lifetime of a certificate, at least, its node looks whether it is time for a new one."""


class ManagedProvider:
    """`founds`: this node is the first of its cluster. A `password` that was given now takes the place of the other."""

    def __init__(self, credentials: Credentials, address: Address, password: bytes | None, *, founds: bool) -> None:
        self.tls: Tls | None = None
        self.password = password
        self.folder: Path | None = credentials.folder
        self.password_file: Path | None = credentials.folder / PASSWORD_FILE
        self._credentials: Final = credentials
        self._address: Final = address
        self._founds: Final = founds

    @property
    def disk(self) -> str | None:
        """It is named after the node's key."""
        return self._credentials.disk

    def begin(self) -> None:
        """Have a key, and make the authority if this is the first node; who is invited gets it when he is a member."""
        self._credentials.ensure_key()
        if self._founds:
            self._credentials.create_secrets(self.password)
        if self._credentials.has_secrets:
            self.complete()

    def complete(self) -> None:
        """Have a certificate, which needs the authority, and a password."""
        if self.tls is None:
            self._credentials.renew(self._address)
            self.tls = tls_from(self._credentials.folder, owner_of)
            if self.password is not None:
                self._credentials.store_password(self.password)
            self.password = self._credentials.password

    def start_renewal(self, log: Callable[[str], None]) -> None:
        """Sign a new certificate in time."""
        if self.tls is not None:
            renew = partial(self._credentials.renew, self._address)
            every_s = min(CHECK_INTERVAL_S, self._credentials.validity.total_seconds() / CHECKS_PER_VALIDITY)
            CertificateReloader(self._credentials.folder, self.tls, log, renew).start(every_s)

    def invite_service_factory(self, address: Address) -> InviteServiceFactory:
        """Every member can invite others."""
        assert self.tls is not None
        return partial(InviteServer, address, self._credentials, self.tls)
