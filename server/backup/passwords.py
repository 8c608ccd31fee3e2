"""The passwords in restored data."""

from collections.abc import Iterable, Iterator
from typing import Final

from kvstore.connections.auth import Users
from kvstore.keyspace.file_password import FilePassword
from kvstore.keyspace.records import FILE_PASSWORD, USER
from protocol.resp.constants import DEFAULT_USER
from server.backup.format import Row

PASSWORD_RECORDS: Final = (FILE_PASSWORD, USER + DEFAULT_USER)
"""The names of the records that decide whether a client needs a login."""
_FILES, _DEFAULT_USER = (name.encode() for name in PASSWORD_RECORDS)


class RestoredPasswords:
    """Finds out whether restored data needs a login. `is_open` is valid once all records have passed."""

    def __init__(self) -> None:
        self._users: Final = Users()

    def among(self, rows: Iterable[Row]) -> Iterator[Row]:
        """Yield `rows`, but without the differing password files of the old nodes, whose IDs the new ones reuse."""
        for row in rows:
            if row[0] == _FILES:
                self._users.file_password = agreed = FilePassword(FilePassword.parse(row[1].decode()).agreed)
                yield _FILES, str(agreed).encode()
                continue
            if row[0] == _DEFAULT_USER:
                self._users.records = {DEFAULT_USER: row[1].decode("latin-1")}
            yield row

    @property
    def is_open(self) -> bool:
        """True if a node without a password file would let a client do everything without a login."""
        return self._users.is_open

    @property
    def allows_anonymous(self) -> bool:
        """True if such a node would serve a client without a login at all."""
        return self._users.allows_anonymous
