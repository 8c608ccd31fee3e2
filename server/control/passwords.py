"""The passwords actor: passes a node's password file, and the requests of `reset-password`, to its gateway."""

from typing import Final, assert_never

from actors.actor import Actor
from kvstore.commands.admin.passwords import rules_after_reset
from messages.address import Address
from messages.ids import Instant, NodeId
from messages.kvstore.gateway import ConfirmUsers, PasswordFileRead, ResetPassword
from server.control.host import Host
from server.control.messages import ControlOptions, PasswordFilesRead
from util.log_message import LogMessage
from util.secret_values import PASSWORD_MARK

CHECK_INTERVAL_S: Final = 1.0


class Passwords(Actor):
    """The actor that decides when the files have changed. Each hash follows `PASSWORD_MARK`."""

    def __init__(
        self,
        *,
        me: NodeId,
        options: ControlOptions,
        host: Host,
        gateway: Address[PasswordFileRead | ResetPassword | ConfirmUsers],
    ) -> None:
        super().__init__()
        self._me: Final = me
        self._options: Final = options
        self._host: Final = host
        self._gateway: Final = gateway
        self._own = self._agreed = self._logged_error = ""
        self._previous: tuple[str, str] | None = None
        """The hash and the error of the previous reading."""
        self._reset: tuple[str, Instant] | None = None
        """The hash of the reset that is in progress, and the time at which it began."""

    def on_receive(self, message: PasswordFilesRead) -> None:
        """Take a reading of the files."""
        match message:
            case PasswordFilesRead():
                self._check_file(message)
                self._check_reset(message)
            case _:
                assert_never(message)

    def _check_file(self, message: PasswordFilesRead) -> None:
        """Report the file for as long as it differs, because the voters may change."""
        users = message.users
        if (is_new := self._reload(message)) and message.is_padded:
            text = (
                "The password in this node's file begins or ends with a space or other whitespace, which clients must "
                "send too. If that is a mistake, remove it on every node."
            )
            self._host.log(LogMessage("warning", "password.whitespace", text))
        if is_new or self._me in users.differing or self._own not in {"", users.agreed}:
            self._gateway.tell(PasswordFileRead(marked_hash=self._own or PASSWORD_MARK, at=message.at))
        if self._agreed not in {"", users.agreed}:
            text = "Most voters now have another password in their files."
            self._host.log(LogMessage("info", "password.agreed", text))
        self._agreed = users.agreed if users.are_known else ""

    def _reload(self, message: PasswordFilesRead) -> bool:
        """Return True if the password has changed. Two readings must agree, since the file may be halfway written."""
        previous, self._previous = self._previous, (message.own, message.error)
        if previous is None:
            self._own = message.own
            return bool(self._own)
        if previous != self._previous:
            return False
        logged, self._logged_error = self._logged_error, message.error
        if message.error:
            if message.error != logged:
                text = f"{message.error} The previous password stays in use."
                self._host.log(LogMessage("warning", "password.reload_failed", text, reason=message.error))
            return False
        is_changed, self._own = message.own != self._own, message.own
        if is_changed:
            self._host.log(LogMessage("info", "password.reloaded", "The password file of this node has changed."))
        return is_changed

    def _check_reset(self, message: PasswordFilesRead) -> None:
        wanted, users = message.reset, message.users
        if self._reset is not None:
            digest, began_at = self._reset
            is_current = users.confirmed_at is not None and users.confirmed_at >= began_at
            rules = rules_after_reset(digest.removeprefix(PASSWORD_MARK))
            is_done = is_current and users.default_rules.replace(PASSWORD_MARK, "#") == rules
            if is_done or wanted != digest:
                self._reset, outcome = None, "OK" if is_done else "UNKNOWN"
                text = f"The owner of {self._options.directory} ran reset-password: {outcome}."
                self._host.log(LogMessage("warning", "password.reset", text, outcome=outcome))
                if wanted == digest:
                    self._host.acknowledge_reset(digest.removeprefix(PASSWORD_MARK))
                return
        if wanted:
            self._reset = self._reset or (wanted, message.at)
            self._gateway.tell(ResetPassword(hash=wanted.removeprefix(PASSWORD_MARK), at=message.at))
            self._gateway.tell(ConfirmUsers(at=message.at))
