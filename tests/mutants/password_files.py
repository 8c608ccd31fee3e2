"""Bugs in the handling of password files and of `reset-password`."""

from typing import Final

from tests.mutants.mutant import Mutant

PASSWORD_FILES: Final = (
    Mutant(
        name="half-written-file-is-reported",
        file="server/control/passwords.py",
        right="        if previous != self._previous:\n            return False\n",
        wrong="",
        bug="One reading of the file is enough.",
        shows="The cluster takes half a password.",
        situation="password_files",
    ),
    Mutant(
        name="changed-file-is-not-read",
        file="server/control/passwords.py",
        right="is_changed, self._own = message.own != self._own, message.own",
        wrong="is_changed = message.own != self._own",
        bug="A node keeps the password of its start.",
        shows="The old password stays valid after all files have changed.",
        situation="password_files",
    ),
    Mutant(
        name="password-file-is-never-reported",
        file="server/control/passwords.py",
        right="            self._gateway.tell(PasswordFileRead(marked_hash=self._own or PASSWORD_MARK, "
        "at=message.at))\n",
        wrong="            pass\n",
        bug="No file reaches the leader.",
        shows="Each node decides by its own file.",
        situation="password_files",
    ),
    Mutant(
        name="reset-is-acknowledged-at-once",
        file="server/control/passwords.py",
        right="            self._gateway.tell(ResetPassword(hash=wanted.removeprefix(PASSWORD_MARK), at=message.at))\n",
        wrong="            self._host.acknowledge_reset(wanted.removeprefix(PASSWORD_MARK))\n",
        bug="A reset is acknowledged instead of requested.",
        shows="The command succeeds, and the password is unchanged.",
        situation="password_files",
    ),
    Mutant(
        name="reset-is-never-confirmed",
        file="server/control/passwords.py",
        right="            self._gateway.tell(ConfirmUsers(at=message.at))\n",
        wrong="",
        bug="The users are not confirmed after a reset.",
        shows="The command times out, although the password is reset.",
        situation="password_files",
    ),
    Mutant(
        name="unreadable-file-counts-as-no-password",
        file="server/control/passwords.py",
        right="reason=message.error))\n            return False\n",
        wrong="reason=message.error))\n",
        bug="A file that cannot be read counts as one without a password.",
        shows="The node withdraws its password from the cluster's choice.",
        situation="password_files",
    ),
)
