"""Bugs of logins: a node decides on users that are out of date."""

from typing import Final

from tests.mutants.mutant import Mutant

LOGINS: Final = (
    Mutant(
        name="login-without-confirmed-users",
        file="kvstore/gateway/open_connections.py",
        right="            confirms_login=True,\n",
        wrong="",
        bug="A node checks a password against the users that it has applied so far.",
        shows="A node that has just restarted, or is partitioned, permanently accepts a retired password.",
    ),
    Mutant(
        name="leaders-reply-confirms-any-users",
        file="kvstore/gateway/logins.py",
        right="        if not self._is_applied and "
        "reply.digest != digest_reply(users.records, users.file_password.agreed):\n",
        wrong="        if False:\n",
        bug="A node treats its users as current once the leader replies, before it has caught up.",
        shows="A follower that lags behind admits a retired password, or refuses the new one.",
    ),
    Mutant(
        name="provisional-login-not-checked-again",
        file="kvstore/connections/connection.py",
        right="            self.is_confirmed = is_final\n",
        wrong="            self.is_confirmed, self.is_authenticated = is_final, "
        "self.is_authenticated or given is not None\n",
        bug="A login that was accepted for diagnostics, without a leader, is not checked again when there is one.",
        shows="A client gives a retired password to a partitioned node, and reads data after the partition heals.",
    ),
)
