"""A whole restore of given rows."""

from collections.abc import Iterable
from pathlib import Path

from server.backup.format import Row
from server.backup.image import LogPosition
from server.backup.restore import begin_restore, finish_restore, write_restored


def restore_into(directory: Path, last: LogPosition, rows: Iterable[Row], version: int) -> None:
    begin_restore(directory)
    write_restored(directory, last, rows, version)
    finish_restore(directory)
