"""The comparison of the replicas' data: when it runs, and the quarantine of a node that differs from the majority."""

import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from messages.ids import Instant, LogIndex
from messages.kvstore.integrity import DigestComputed
from messages.kvstore.store import AdvanceDigest
from server.monitoring.cluster_health import ClusterHealth, quarantined_nodes, verdicts
from server.monitoring.digests import Verdict
from server.monitoring.report import Integrity, State
from storage.permissions import PRIVATE_FILE
from storage.schema import DISPUTED, QUARANTINED, UNCONFIRMED, sync
from util.log_message import LogMessage

INTERVAL_S: Final = 86_400.0

PAUSE_S: Final = 2.0
"""Minimum seconds between two comparisons, in which the members' reports of the first one meet."""

BUSY_SLICE_RECORDS: Final = 600
IDLE_SLICE_RECORDS: Final = 2_500
"""Number of records that are hashed per health report, while the cluster is busy and otherwise."""


class Comparison:
    """Asks for comparisons, advances them while this node leads, and judges its digest. Runs on the core thread."""

    def __init__(self, directory: Path, log: Callable[[str], None], started_at: Instant) -> None:
        self._directory: Final = directory
        self._log: Final = log
        self.is_quarantined = (directory / QUARANTINED).exists()
        self.differing_peers = _recorded_peers(directory, DISPUTED)
        """The peers whose data has differed from this node's, until both agree or one is quarantined."""
        self.is_disputed = bool(self.differing_peers)
        self.quarantined_peers = _recorded_peers(directory, QUARANTINED)
        """The peers with wrong data. They are kept after their removal, for an archiver that is down."""
        self._installed_index = LogIndex(0) if (directory / UNCONFIRMED).exists() else None
        self._confirmed_index = LogIndex(0)
        self._saved = self._file_names()
        self._save_lock: Final = threading.Lock()
        self.latest = self._seen = DigestComputed(first=LogIndex(0), last=LogIndex(0), digest="")
        self._ended_at = started_at - PAUSE_S
        self._wanted_after = LogIndex(0)

    def request(self, after: LogIndex) -> None:
        """Ask for a comparison that begins after this log entry. Before the first entry, there is no data."""
        self._wanted_after = max(self._wanted_after, after)

    @property
    def is_wanted(self) -> bool:
        """True until this node has the digest of a comparison that it has asked for."""
        return self._wanted_after >= max(self.latest.first, 1)

    def note_snapshot(self, last_included: LogIndex) -> None:
        """Record that this node installs another node's snapshot. Call it on a thread that may wait for the disk."""
        self._installed_index = last_included
        self.save()  # before the snapshot is stored, so that no crash leaves it without the file

    @property
    def is_unconfirmed(self) -> bool:
        """True from the installation of a snapshot until a later comparison has confirmed its data."""
        return self._installed_index is not None and self._installed_index >= self._confirmed_index

    def next_step(self, health: ClusterHealth, at: Instant, *, is_running: bool, is_busy: bool) -> AdvanceDigest | None:
        """Return the request for the next marker, if this node leads and one is due."""
        if self._seen is not self.latest:
            self._seen, self._ended_at = self.latest, at
        # A member that lags might skip the markers by a snapshot, and would ask again and again.
        asks = (
            each.integrity.wants_digest for each in health.members if each.integrity and each.state == State.HEALTHY
        )
        may_begin = len(health.members) > 1 and at - self._ended_at >= (PAUSE_S if any(asks) else INTERVAL_S)
        if health.leader != health.node or not (is_running or may_begin):
            return None
        size = BUSY_SLICE_RECORDS if is_busy else IDLE_SLICE_RECORDS
        return AdvanceDigest(slice_records=size, may_begin=not is_running, at=at)

    def judge(self, health: ClusterHealth) -> None:
        """Set `is_quarantined` for good if a majority of the voters agrees on another digest than this node's."""
        if (verdict := verdicts(health.members).get(health.node)) is None:
            return
        if not self.is_quarantined and verdict is Verdict.OUTVOTED:
            self.is_quarantined, index = True, self.latest.last
            text = f"At entry {index}, this node's data differs from that of the majority. Replace this node."
            self._log(LogMessage("critical", "data.differs", text, index=index))
        if self.is_unconfirmed and verdicts(health.members, is_strict=True)[health.node] is Verdict.AGREES:
            own = next(each.integrity for each in health.members if each.node == health.node) or Integrity()
            self._confirmed_index = LogIndex(own.digest_index)
        self._judge_peers(health, verdict)

    def _judge_peers(self, health: ClusterHealth, verdict: Verdict) -> None:
        """Update the sets of peers. A differing one that was removed is quarantined once this node's data prevails."""
        reports = {each.node: each.integrity or Integrity() for each in health.members}
        own, differing, quarantined = reports[health.node], self.differing_peers, quarantined_nodes(health.members)
        compared = {node for node, each in reports.items() if each.digest_index == own.digest_index}
        equal = {node for node in compared if reports[node].digest == own.digest}
        if self.is_quarantined:
            differing = frozenset()
        elif verdict is Verdict.AGREES or len(reports) == 1:
            self.is_disputed, differing = False, (differing | compared) - equal
            quarantined |= differing.difference(reports)
        elif verdict is Verdict.DISPUTED:
            self.is_disputed, differing = True, differing | (compared - equal)
        self.quarantined_peers = quarantined - {health.node}
        self.differing_peers = differing - quarantined
        self.is_disputed &= not self.differing_peers.isdisjoint(reports)

    def save(self) -> None:
        """Make the results outlast a restart. Call it periodically, on a thread that may wait for the disk."""
        with self._save_lock, suppress(OSError):  # the next call retries
            if (names := self._file_names()) != self._saved:
                for name in names - self._saved:
                    (self._directory / name).touch(PRIVATE_FILE)
                for name in self._saved - names:
                    (self._directory / name).unlink(missing_ok=True)
                sync(self._directory)
                self._saved = names

    def _file_names(self) -> set[str]:
        return {
            *(f"{DISPUTED}-{each}" for each in self.differing_peers),
            *(f"{QUARANTINED}-{each}" for each in self.quarantined_peers),
            *([QUARANTINED] if self.is_quarantined else []),
            *([UNCONFIRMED] if self.is_unconfirmed else []),
        }


def _recorded_peers(directory: Path, kind: str) -> frozenset[str]:
    return frozenset(each.name.removeprefix(f"{kind}-") for each in directory.glob(f"{kind}-{'[0-9A-F]' * 4}"))
