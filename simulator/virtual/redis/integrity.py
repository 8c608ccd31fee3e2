"""Scrubs, repairs and comparisons of the data in virtual time (`redis.scrub_s`), and the checks of their results.

The actors' parts are those of the server. The schedule and the new database are simulated.
"""

from collections.abc import Mapping
from random import Random
from typing import Final

from actors.wiring import Addresses
from kvstore.store.actor import Store
from messages.ids import LogIndex, NodeId
from messages.kvstore.integrity import DigestComputed, IntegrityMessage, RecordsRead
from messages.kvstore.store import AdvanceDigest, ReadRecords
from messages.log_store import AdvanceRepair
from simulator.virtual.world.node import Node
from simulator.virtual.world.records import Records

SAME_DIGESTS: Final = "replicas that have applied the same log have the same digest"
EXACT_REPAIR: Final = "a snapshot that is rebuilt from memory has the same data as the one that it replaces"

_SLICES: Final = (3, 20, 1000)
"""The sizes of a slice in records. Most are small, so that the data changes during a walk."""

_REPAIR_STEP_S: Final = 0.02
_SCRUB_SHARE: Final = 0.2
"""Probability per step of a scrub. It is low, so that other readers often find the damage first."""


class NodeIntegrity:
    """The background checks of one process. `digests` has the first result of each comparison, for all nodes."""

    def __init__(
        self, node: Node, to: Addresses, step_s: float, rng: Random, digests: dict[LogIndex, tuple[NodeId, str]]
    ) -> None:
        self._node: Final = node
        self._to: Final = to
        self._step_s: Final = step_s
        self._rng: Final = rng
        self._digests: Final = digests
        self._is_reading = False
        self._read: RecordsRead | None = None
        node.world.at(node.world.now + step_s, self._step, None)
        if node.disk is not None:
            node.storage.on_damage = self._repair_soon

    def tell(self, message: IntegrityMessage, /) -> None:
        """Check a digest, or write records to the new database."""
        node = self._node
        if isinstance(message, DigestComputed):
            other, digest = self._digests.setdefault(message.last, (node.name, message.digest))
            node.world.disturbances.counts["digests compared"] += other != node.name
            if digest != message.digest:
                sentence = f"at entry {message.last}, {node.name} has {message.digest}, and {other} has {digest}"
                node.world.monitor.report(SAME_DIGESTS, sentence, "assertions")
        else:
            self._is_reading, self._read = False, message
            if node.storage.rebuilt is not None:
                node.storage.rebuilt.update(message.records)

    def _step(self, _: None) -> None:
        """Advance the comparison, and sometimes scrub. This ends with the faults, so that the cluster becomes idle."""
        node, config = self._node, self._node.world.run.config
        if node.is_dead or node.world.now > config.start_wait + config.lifetime:
            return
        if not node.is_paused:
            self._to.store.tell(AdvanceDigest(slice_records=self._rng.choice(_SLICES), may_begin=True, at=node.now()))
            if node.disk is not None and self._rng.random() < _SCRUB_SHARE:
                node.storage.scrub()
        node.world.at(node.world.now + self._step_s, self._step, None)

    def _repair_soon(self) -> None:
        self._node.world.at(self._node.world.now + _REPAIR_STEP_S, self._repair, None)

    def _repair(self, _: None) -> None:
        node = self._node
        if node.is_dead or node.disk is None:
            return
        if not (node.is_paused or node.disk.is_bad or self._is_reading):
            self._advance_repair()
        if node.storage.is_damaged:
            self._repair_soon()

    def _advance_repair(self) -> None:
        node, storage, store = self._node, self._node.storage, self._node.state_machine
        assert isinstance(store, Store)
        if storage.rebuilt is None or self._read is None:
            if store.last_applied >= storage.snapshot_index():
                storage.rebuilt = {}
                self._read_records(is_first=True)
        elif not self._read.done:
            self._read_records(is_first=False)
        else:
            if storage.snapshot_index() >= self._read.index:
                found, expected = _live(storage.rebuilt), _live(storage.records)
                if wrong := sorted(name for name, _ in found.items() ^ expected.items()):
                    node.world.monitor.report(EXACT_REPAIR, f"{node.name} has another {wrong[0]!r}", "assertions")
                node.world.disturbances.counts["disks repaired"] += 1
                storage.finish_repair()
            self._to.log_store.tell(AdvanceRepair())

    def _read_records(self, *, is_first: bool) -> None:
        self._is_reading = True
        self._to.store.tell(ReadRecords(slice_records=self._rng.choice(_SLICES), is_first=is_first))


def _live(snapshot: Mapping[str, str | None]) -> Mapping[str, str]:
    """Return the records of a snapshot without its garbage."""
    model = Records()
    model.apply(sorted(snapshot.items(), reverse=True))  # a generation drops the older keys that were applied before it
    return model.all
