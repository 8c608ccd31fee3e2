"""The function libraries of an import. They are checked together, and written in one transaction."""

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from kvstore.commands.scripting import libraries
from kvstore.commands.scripting.libraries import Function
from kvstore.execution.errors import CommandError
from kvstore.keyspace.records import LIBRARY
from typed_raft.import_export.errors import RefusedError, quoted
from typed_raft.import_export.receipts import Receipts
from typed_raft.import_export.target import Command, Target, check_replies
from util.terminal import as_text

_LIST: Final = ("FUNCTION", "LIST", "WITHCODE")


class LibraryPlan:
    """The libraries to be loaded and deleted. Raises RefusedError."""

    def __init__(self, target: Target) -> None:
        self._target: Final = target
        self._loaded: Final[dict[str, libraries.Library]] = {}
        self._deleted: Final[set[str]] = set()

    def __bool__(self) -> bool:
        return bool(self._loaded or self._deleted)

    def code_of(self, name: str) -> str | None:
        """Return the code of a library in the cluster."""
        return self._records.get(LIBRARY + name)

    def load(self, name: str, code: str, functions: Sequence[Function] | None) -> None:
        """Plan to load a library. If its `functions` are known, it has been loaded before, so its code is valid."""
        self._loaded[name] = libraries.Library(name, code, functions or ())
        if functions is not None and self.code_of(name) is not None:
            self._deleted.add(name)  # one of its functions may move to another library

    def delete(self, name: str) -> None:
        """Plan to delete a library."""
        self._deleted.add(name)

    def check(self) -> Iterator[str]:
        """Yield a sentence if the libraries do not fit those that remain."""
        self._target.check_permissions(0, self._commands())
        try:
            libraries.changes_between({}, self._result())
        except CommandError as error:
            yield (
                f"The libraries do not fit the others in the cluster: {as_text(str(error).removeprefix('ERR '))}. "
                "Delete one, or leave them out with --match '*'."
            )

    def growth(self) -> int:
        """Return the bytes by which the memory use grows, or 0. `check` must have passed."""
        return max(0, sum(map(len, self._result().values())) - sum(map(len, self._records.values())))

    def write(self, receipts: Receipts, *, overwrites: bool) -> None:
        """Load and delete the libraries. Unless it `overwrites`, stop if a client has changed one since the check.

        Libraries cannot be watched. So the transaction also lists them, and a change at the last moment is put back.
        """
        named = self._commands()
        if changed := {} if overwrites else self._changed(self._target.ask(0, [_LIST])[0]):
            raise _conflict(changed)
        with receipts.of(0, libraries=[*self._loaded]) as receipt:
            commands = [("MULTI",), *receipt, _LIST, *(each for _, each in named), ("EXEC",)]
            *queued, replies = self._target.ask(0, commands)
        check_replies([*queued, None if isinstance(replies, list) else replies], "the libraries")
        assert isinstance(replies, list)
        listed, *replies = replies[len(receipt) :]
        if changed := {} if overwrites else self._changed(listed):
            self._put_back(changed)
            raise _conflict(changed)
        for (subject, command), reply in zip(named, replies, strict=True):
            if command[1] == "LOAD":  # an attempt whose reply was lost may have deleted the others
                check_replies([reply], subject)

    def _changed(self, listed: object) -> dict[str, str | None]:
        """Return the code of each planned library that is neither as at the check, nor as planned; None if deleted."""
        found, planned = _records_in(listed), {name: each.code for name, each in self._loaded.items()}
        codes = {name: found.get(LIBRARY + name) for name in sorted({*self._deleted, *planned})}
        return {name: code for name, code in codes.items() if code not in {self.code_of(name), planned.get(name)}}

    def _put_back(self, codes: Mapping[str, str | None]) -> None:
        self._target.ask(0, [("FUNCTION", "DELETE", name) for name, code in codes.items() if code is None])
        for name, code in codes.items():
            if code is not None:
                replies = self._target.ask(0, [("FUNCTION", "LOAD", "REPLACE", code)])
                check_replies(replies, f"library {quoted(name)}, which another client has just loaded")

    def _commands(self) -> list[tuple[str, Command]]:
        deletions = [(name, ("FUNCTION", "DELETE", name)) for name in sorted(self._deleted)]
        loads = [(name, ("FUNCTION", "LOAD", "REPLACE", each.code)) for name, each in self._loaded.items()]
        return [(f"library {quoted(name)}", command) for name, command in (*deletions, *loads)]

    def _result(self) -> dict[str, str]:
        records = libraries.without(self._records, [*self._deleted, *self._loaded])
        for each in self._loaded.values():
            libraries.add(records, each)
        return records

    @cached_property
    def _records(self) -> dict[str, str]:
        """The records of the cluster's libraries."""
        return _records_in(self._target.ask(0, [_LIST])[0])


def _conflict(names: Collection[str]) -> RefusedError:
    return RefusedError(f"Another client has changed the library {quoted(min(names))}; --replace overwrites it.")


def _records_in(listed: object) -> dict[str, str]:
    """Return the records of the libraries in a reply to `_LIST`."""
    check_replies([listed], "the listing of libraries")
    assert isinstance(listed, list)
    records: dict[str, str] = {}
    for _, name, _, _, _, functions, _, code in listed:
        digest = hashlib.sha1(code.encode("latin-1"), usedforsecurity=False).hexdigest()
        found = [Function(each[1], each[3], tuple(each[5]), name, digest) for each in functions]
        libraries.add(records, libraries.Library(name, code, found))
    return records
