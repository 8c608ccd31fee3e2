"""The storage of a node, with a look at the clock: how long its disk takes."""

from typing import Final

from actors.clock import now
from server.monitoring.histogram import Durations
from storage import SqliteStorage
from storage.opening import Opened


class TimedStorage(SqliteStorage):
    """Notes how long each transaction took that became durable."""

    def __init__(self, place: Opened) -> None:
        super().__init__(place)
        self.durations: Final = Durations()

    def sync(self) -> None:
        """Commit all that was written."""
        begun = now()
        super().sync()
        self.durations.took(now() - begun)
