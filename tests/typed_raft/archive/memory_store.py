"""A `FileStore` in memory, whose operations can fail or crash, before or after they take effect."""

import io
from collections import Counter
from contextlib import contextmanager

from typed_raft.archive.store import (
    ColdFileError,
    DeniedError,
    File,
    MissingFileError,
    NameTakenError,
    UnavailableError,
)

FAULTS = ("error", "lost reply", "crash", "crash after", "outage")


class Crash(BaseException):
    """The process ends here, without any cleanup."""


class MemoryStore:
    """`contents` has the data and the modification time of each file."""

    is_remote = False

    def __init__(self, clock, contents=None) -> None:
        self._clock = clock
        self.contents = {} if contents is None else contents
        self.forbids_deletion = self.is_versioned = False
        self.cold = set()
        """The names of the files in cold storage."""
        self.faults = []
        """The fault of each of the next operations, or None. An outage lasts until this is replaced."""
        self.requests = Counter()

    def describe(self, name=""):
        return f"memory/{name}".removesuffix("/")

    @contextmanager
    def create(self, name, subject):
        data = io.BytesIO()
        yield data.write
        with self._operation("create"):
            if name in self.contents:
                raise NameTakenError(f"{name} already exists.")
            self.contents[name] = data.getvalue(), round(1000 * self._clock())

    @contextmanager
    def open(self, name, *, only_start=False):
        with self._operation("open"):
            if name not in self.contents:
                raise MissingFileError(f"{name} is missing.")
            if name in self.cold:
                raise ColdFileError(f"{name} is in cold storage.")
        yield io.BytesIO(self.contents[name][0])

    def files(self):
        with self._operation("list"):
            return [File(self, name, len(data), at) for name, (data, at) in sorted(self.contents.items())]

    def delete(self, name):
        with self._operation("delete"):
            if self.forbids_deletion:
                raise DeniedError(f"Cannot delete {name}: access denied.")
            self.contents.pop(name, None)
        return not self.is_versioned

    @contextmanager
    def _operation(self, kind):
        self.requests[kind] += 1
        fault = self.faults[0] if self.faults else None
        if fault != "outage":
            self.faults = self.faults[1:]
        if fault in {"error", "outage", "crash"}:
            raise Crash if fault == "crash" else UnavailableError("The store is unavailable.")
        yield
        if fault is not None:
            raise Crash if fault == "crash after" else UnavailableError("The reply was lost.")
