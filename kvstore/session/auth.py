"""The users that a node knows: what its own password opens, and what the cluster has been told by `ACL SETUSER`."""

import hmac
import math
from collections.abc import Mapping
from typing import Final

from kvstore.commands.acl_users import DEFAULT, NODE_PASSWORD, password_hash, user_from
from kvstore.commands.permissions import permissions_of
from kvstore.commands.table import find
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from messages.ids import Instant


class Users:
    """`records` says of each user, by name, what `ACL LIST` does; it is replaced when they change."""

    def __init__(self, password: bytes | None = None) -> None:
        """`password` is that of `default`, as long as that user has no other."""
        self.records: Mapping[str, str] = {}
        self.are_known = False
        """Whether the leader has confirmed `records` since this process started; until then they decide nothing."""
        self.is_leader_unreachable = True
        """Whether no leader is reachable to confirm them."""
        self.confirmed_at = Instant(-math.inf)
        """The time of the newest `ConfirmUsers` that is fulfilled."""
        self._password: Final = None if password is None else password_hash(password.decode("latin-1"))

    @property
    def allows_anonymous(self) -> bool:
        """Whether who says nothing is `default`."""
        content = self.records.get(DEFAULT)
        if content is None:
            return self._password is None
        user = user_from(content)
        return user.is_on and (user.is_nopass or (not user.passwords and self._password is None))

    def admits(self, name: str, password: str) -> bool:
        """Whether that is the user's password; it takes as long when there is no such user."""
        return self.admits_hash(name, password_hash(password))

    def admits_hash(self, name: str, given: str) -> bool:
        """Like `admits`, for the hash of a password."""
        content = self.records.get(name, "on ~* &* +@all" if name == DEFAULT else "off resetchannels -@all")
        user = user_from(content)
        fits = [hmac.compare_digest(given, each) for each in user.passwords or ("",)]
        if name == DEFAULT and user.passwords in {(), (NODE_PASSWORD,)}:
            fits = [not user.passwords if self._password is None else hmac.compare_digest(given, self._password)]
        return user.is_on and (user.is_nopass or any(fits))

    def has(self, name: str) -> bool:
        """Whether there is such a user."""
        return name == DEFAULT or name in self.records

    def check(self, name: str, command: Command, arguments: tuple[str, ...]) -> None:
        """Raise `CommandError` for what a user may not ask for."""
        rights = permissions_of(name, self.records)
        if rights is not None:
            rights.check(command, arguments)

    def may(self, name: str, *call: str) -> bool:
        """Whether a user may ask for that."""
        try:
            self.check(name, find(call), call)
        except CommandError:
            return False
        return True

    def may_all(self, name: str) -> bool:
        """Whether nothing is forbidden to a user."""
        try:
            rights = permissions_of(name, self.records)
        except CommandError:
            return False
        return rights is None or rights.is_unrestricted
