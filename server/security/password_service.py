"""The thread that passes a node's password file, and the requests of `reset-password`, to its gateway."""

import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final, Never

from actors.runtime.clock import now
from kvstore.commands.admin.acl_users import DEFAULT
from kvstore.commands.admin.passwords import rules_after_reset
from kvstore.connections.auth import Users, hash_of
from messages.address import Address
from messages.ids import Instant
from messages.kvstore.gateway import ConfirmUsers, PasswordFileRead, ResetPassword
from server.net.errors import ClusterError
from server.security import password_reset
from util.log_message import LogMessage
from util.secret_values import PASSWORD_MARK

CHECK_INTERVAL_S: Final = 1.0


class PasswordService:
    """The periodic check of the node `node`, which has started with `password`. `read` reads that password again."""

    def __init__(
        self,
        *,
        node: str,
        directory: Path,
        password: bytes | None,
        read: Callable[[], bytes | None],
        users: Users,
        gateway: Address[PasswordFileRead | ResetPassword | ConfirmUsers],
        log: Callable[[str], None],
    ) -> None:
        self._node: Final = node
        self._directory: Final = directory
        self._read: Final = read
        self._users: Final = users
        self._gateway: Final = gateway
        self._log: Final = log
        self._password = password
        self._previous: bytes | str | None = password
        """The password or the error message from the previous check."""
        self._logged_error = ""
        self._agreed = ""
        self._reset: tuple[str, Instant] | None = None
        """The hash of the reset that is in progress, and the time at which it began."""

    def start(self) -> None:
        """Start the thread. Call it before the gateway runs, so that no login precedes the report of the file."""
        if self._password is not None:
            self._report()
        threading.Thread(target=self._run, name="passwords", daemon=True).start()

    def _run(self) -> Never:
        while True:
            time.sleep(CHECK_INTERVAL_S)
            self.check()

    def check(self) -> None:
        """Report the file for as long as it differs, because the voters or the leader's release may change."""
        stored = self._users.file_password
        if self._reload() or self._node in stored.differing or self._hash not in {"", stored.agreed}:
            self._report()
        if self._agreed not in {"", stored.agreed}:
            self._log(LogMessage("info", "password.agreed", "Most voters now have another password in their files."))
        self._agreed = stored.agreed if self._users.are_known else ""
        self._check_reset()

    @property
    def _hash(self) -> str:
        return "" if self._password is None else hash_of(self._password)

    def _report(self) -> None:
        self._gateway.tell(PasswordFileRead(marked_hash=PASSWORD_MARK + self._hash, at=now()))

    def _reload(self) -> bool:
        """Return True if the password has changed. Two checks must agree, since the file may be halfway written."""
        found: bytes | str | None
        try:
            found = self._read()
        except ClusterError as error:
            found = str(error)
        previous, self._previous = self._previous, found
        if found != previous:
            return False
        if isinstance(found, str):
            if found != self._logged_error:
                text = f"{found} The previous password stays in use."
                self._log(LogMessage("warning", "password.reload_failed", text, reason=found))
            self._logged_error = found
            return False
        is_changed, self._password, self._logged_error = found != self._password, found, ""
        if is_changed:
            self._log(LogMessage("info", "password.reloaded", "The password file of this node has changed."))
        return is_changed

    def _check_reset(self) -> None:
        wanted, users = password_reset.requested(self._directory), self._users
        if self._reset is not None:
            digest, began_at = self._reset
            is_done = users.confirmed_at >= began_at and users.records.get(DEFAULT) == rules_after_reset(digest)
            if is_done or wanted != digest:
                self._reset, outcome = None, "OK" if is_done else "UNKNOWN"
                text = f"The owner of {self._directory} ran reset-password: {outcome}."
                self._log(LogMessage("warning", "password.reset", text, outcome=outcome))
                if wanted == digest:
                    password_reset.acknowledge(self._directory)
                return
        if wanted is not None:
            self._reset = self._reset or (wanted, now())
            self._gateway.tell(ResetPassword(hash=wanted, at=now()))
            self._gateway.tell(ConfirmUsers(at=now()))
