"""Per-replica counts of snapshots taken, sent and installed, and the start of the compacted log, from named events."""

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

import msgspec

from audit.reading.records import Event, Took


class _Restored(msgspec.Struct):
    first: int


_restored: Final = msgspec.json.Decoder(_Restored)


@dataclass(slots=True, kw_only=True)
class SnapshotCounts:
    """Snapshot statistics of one replica.

    Its latest snapshot includes the entries up to `last_included`. Its log starts at index `first` (None if unknown).
    `sent` counts the snapshot transfers that it started, by peer.
    """

    taken: int = 0
    last_included: int = 0
    first: int | None = None
    held_back: int = 0
    sent: Counter[str] = field(default_factory=Counter)
    parts_again: int = 0
    installed: int = 0
    refused: Counter[str] = field(default_factory=Counter)
    """Number of snapshot chunks that it rejected, by reason."""


class Snapshots:
    """Collector of snapshot statistics. Replicas without snapshot events are absent from `nodes`."""

    def __init__(self) -> None:
        self.nodes: Final[dict[str, SnapshotCounts]] = {}
        self._begins: Final[dict[str, int]] = {}

    def take(self, name: str, took: Took) -> None:
        """Record the first log index that replica `name` restored from storage at start-up."""
        if took.type == "Restored":
            with suppress(msgspec.MsgspecError):  # a damaged record is reported elsewhere
                self._begins.setdefault(name, _restored.decode(took.message).first)

    def observe(self, name: str, event: Event) -> None:
        """Count a snapshot event of replica `name`; other events are ignored."""
        match event.event, event.fields:
            case "snapshot.saved", {"last_included": int() as last, "first": int() as first}:
                self._of(name).taken += 1
                self._moves(name, last, first)
            case "snapshot.installed", {"last_included": int() as last}:
                self._of(name).installed += 1
                self._moves(name, last, last + 1)
            case "state.replaced", {"last": int() as last}:
                self._moves(name, last, self._of(name).first)
            case "snapshot.held_back", _:
                self._of(name).held_back += 1
            case "snapshot.sent", {"peer": str() as peer}:
                self._of(name).sent[peer] += 1
            case "snapshot.resent", _:
                self._of(name).parts_again += 1
            case "snapshot.refused", {"reason": str() as reason}:
                self._of(name).refused[reason] += 1
            case _:
                pass

    def _moves(self, name: str, last_included: int, first: int | None) -> None:
        """Update the replica's latest snapshot index and first log index, unless a later snapshot is already known.

        Two actors report snapshots, so the events can be out of order.
        """
        node = self._of(name)
        if last_included >= node.last_included:
            node.last_included, node.first = last_included, first

    def _of(self, name: str) -> SnapshotCounts:
        if name not in self.nodes:
            self.nodes[name] = SnapshotCounts(first=self._begins.get(name))
        return self.nodes[name]
