"""A `typed-raft archive` process for tests and benchmarks."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from server.backup.format import BackupError
from tests.harness.nodes import until
from typed_raft.archive.catalog import open_catalog
from typed_raft.launcher.process import NodeProcess
from util.installation import child_environment


class ArchiverProcess(NodeProcess):
    """An archiver that writes to `url` or `directory`, and logs beside that. It ends with `close` or this process."""

    def __init__(self, directory: Path, address: str, options: Sequence[str] = (), *, url: str = "") -> None:
        super().__init__(directory)
        self.location: Final = url or str(directory)
        self._arguments: Final = ("archive", address, self.location, *options)

    def start(self) -> None:
        """Start the archiver, without waiting for it."""
        self.spawn((*self.program, *self._arguments), child_environment())

    def wait_until_complete(self, unix_ms: int, timeout_s: float = 120.0) -> None:
        """Wait until the archive can restore this time or a later one; raises TimeoutError."""

        def is_complete() -> bool:
            if self.has_failed:
                raise TimeoutError(f"The archiver has exited: {self.output}")
            with suppress(BackupError):
                return any(each.times and each.times[1] >= unix_ms for each in open_catalog(self.location).ranges())
            return False

        until(is_complete, f"the archive {self.directory} is still behind", timeout_s)
