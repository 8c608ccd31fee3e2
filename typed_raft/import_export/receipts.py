"""The receipts of an undo, by which `--revert` tells its writes from those of other clients.

Log entries do not name their authors. So each transaction of an undo also sets a temporary key to the names of the keys
that it writes. The receipt reaches the archive in the same entry, even if the undo never gets the reply.

That key ends in `:typed-raft-undo:typed-raft-import`. The undo prints the command with `--revert` only if its user may
run `CHANGES`, `SET`, `DEL` and `@transaction`.
"""

import secrets
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

import msgspec

from kvstore.keyspace.records import KEY, KEY_BYTES_MAX, STRING, data_start
from kvstore.store.receipts import RECEIPT_SUFFIX
from messages.snapshot import Change
from typed_raft.import_export.errors import OutageError, RefusedError
from typed_raft.import_export.target import Command, Target
from util.typed_json import decode_json

_TTL_MS: Final = "10000"
"""The lifetime of a receipt that a killed undo has left."""


class Receipt(msgspec.Struct, frozen=True):
    """The keys and libraries that one transaction writes. `undo` tells concurrent undos apart."""

    undo: str
    keys: Sequence[str] = ()
    libraries: Sequence[str] = ()


def receipts_among(changes: Iterable[Change]) -> Iterator[tuple[str, Receipt]]:
    """Yield the receipts in a log entry, each with the name of its record."""
    for name, content in changes:
        if name.endswith(RECEIPT_SUFFIX) and name.startswith(KEY) and content and content[0] == STRING:
            with suppress(zlib.error, msgspec.DecodeError):
                data = zlib.decompress(content[data_start(content) :].encode("latin-1"))
                yield name, decode_json(data, Receipt)


class Receipts:
    """Adds receipts to the transactions of an import, once `begin` has succeeded. Raises RefusedError."""

    def __init__(self, target: Target) -> None:
        self._target: Final = target
        self._undo = self._name = ""
        self.allows_mset = False
        """True if the user may run MSET. A forbidden command would abort a whole transaction."""
        self.example = ""
        """A key that the user may write, after which the receipt is named if ACL patterns allow no other name."""

    @property
    def are_on(self) -> bool:
        """True if every write must have a receipt."""
        return bool(self._name)

    def begin(self, undo: str) -> None:
        """Write an empty receipt. Receipts stay off if the user lacks the permissions."""
        self._undo, suffix = undo, f":{secrets.token_hex(4)}{RECEIPT_SUFFIX}"
        for prefix in ("", self.example[: KEY_BYTES_MAX - len(suffix)]):
            self._name = prefix + suffix
            with self.of(0) as receipt:
                deletion = ("DEL", self._name)
                self.allows_mset = self._permits(("MULTI",), ("MSET", self._name, ""), deletion, ("EXEC",))
                if self._permits(("WATCH", self._name), ("UNWATCH",), ("MULTI",), deletion, *receipt, ("EXEC",)):
                    return
        self._name = ""

    def _permits(self, *commands: Command) -> bool:
        *replies, executed = self._target.ask(0, commands)
        return isinstance(executed, list) and not any(isinstance(each, Exception) for each in (*replies, *executed))

    @contextmanager
    def of(self, db: int, keys: Sequence[str] = (), libraries: Sequence[str] = ()) -> Iterator[list[Command]]:
        """Yield the commands to add to a transaction that writes all of these, and delete the receipt afterwards."""
        if not self.are_on:
            yield []
            return
        data = zlib.compress(msgspec.json.encode(Receipt(self._undo, keys, libraries)), 1)
        target, deletion = self._target, [("DEL", self._name)]
        try:
            yield [("SET", self._name, data.decode("latin-1"), "PX", _TTL_MS)]
        except RefusedError as error:
            # After an interruption, the transaction may still be waiting. A deletion in its entry would hide it.
            if not isinstance(error, OutageError):
                target.ask(db, deletion)
            raise
        target.ask(db, deletion)
