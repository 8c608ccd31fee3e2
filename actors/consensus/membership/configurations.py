"""The cluster configurations in the log. The latest is in effect, whether committed or not (thesis §4.1)."""

from typing import Final

from msgspec import UNSET

from messages.entry import Entry
from messages.ids import LogIndex, NodeId
from messages.members import Configuration


class Configurations:
    """The configuration entries of the log, with their indexes. Empty if membership is not stored in the log."""

    def __init__(self) -> None:
        self._known: Final[list[tuple[LogIndex, Configuration]]] = []

    def begin(self, configuration: Configuration) -> None:
        """Set the initial configuration, which is in effect until the first configuration entry."""
        self._known[:] = [(LogIndex(0), configuration)]

    @property
    def latest(self) -> Configuration | None:
        """The configuration in effect: the latest in the log, or None if there is none."""
        return self._known[-1][1] if self._known else None

    @property
    def latest_index(self) -> LogIndex:
        """The log index of the latest configuration entry, or 0 if there is none."""
        return self._known[-1][0] if self._known else LogIndex(0)

    def is_removing_voter(self, node: NodeId) -> bool:
        """Return True if `node` was a voter in the previous configuration and the latest one is not yet committed."""
        return len(self._known) > 1 and any(
            member.node == node and member.standing == "voter" for member in self._known[-2][1].members
        )

    def append(self, first: LogIndex, entries: tuple[Entry, ...]) -> None:
        """Record the configurations among `entries`, which are appended to the log at index `first`."""
        for offset, entry in enumerate(entries):
            if entry.configuration is not UNSET:
                self._known.append((LogIndex(first + offset), entry.configuration))

    def truncate(self, after: LogIndex) -> None:
        """Drop the configurations after index `after`, so that the previous one is in effect again."""
        while self._known and self._known[-1][0] > after:
            self._known.pop()

    def commit(self, index: LogIndex) -> None:
        """Forget the configurations superseded by one committed up to `index`; no truncation can bring them back."""
        while len(self._known) > 1 and self._known[1][0] <= index:
            del self._known[0]

    def install(self, last_included: LogIndex, configuration: Configuration | None) -> None:
        """Reset to the configuration of an installed snapshot, or to the initial one if the snapshot has none."""
        if configuration is not None:
            self._known[:] = [(last_included, configuration)]
        else:
            del self._known[1:]
