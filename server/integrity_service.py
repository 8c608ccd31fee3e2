"""The connection of a node's `Scrubber` and `Comparison` to its actors and its health reports."""

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, Never

from structlog.typing import FilteringBoundLogger

from actors.runtime.clock import now
from kvstore.wiring import ServingActors
from messages.address import Address
from messages.causes import Cause
from messages.consensus import RefuseSnapshots, TransferLeadership
from messages.ids import NodeId
from messages.kvstore.integrity import DigestComputed, IntegrityMessage
from messages.log_store import NO_HOLD
from server.comparison import Comparison, best_follower
from server.monitoring.cluster_health import ClusterHealth
from server.monitoring.monitored_storage import TimedStorage
from server.monitoring.report import REPORT_INTERVAL_S, Integrity
from server.net.tls import Tls
from server.peers.identity import IdentityFile
from server.scrubber import POLL_S, Scrubber
from storage.markers import describe_outvoted, read_markers, write_markers
from util.log_message import LogMessage

BUSY_REQUESTS: Final = 50
"""Number of client requests at all nodes between two health reports from which the cluster counts as busy."""

STOP_WAIT_S: Final = 20.0
"""Maximum seconds that a stopping node waits for a repair, without which it could not start again."""


class IntegrityService:
    """Finds damaged files and different data. `stop` must make the process shut down, as after SIGTERM."""

    def __init__(
        self,
        storage: TimedStorage,
        directory: Path,
        identity: IdentityFile,
        tls: Tls | None,
        log: Callable[[str], None],
        stop: Callable[[], None],
    ) -> None:
        self._storage: Final = storage
        self._directory: Final = directory
        self._tls: Final = tls
        self._log: Final = log
        self._stop: Final = stop
        self._scrubber: Final = Scrubber(storage, directory, identity, log)
        self._saved = read_markers(directory)
        self._save_lock: Final = threading.Lock()
        self._comparison: Final = Comparison(self._saved, now())
        self._hold, self._refusal = NO_HOLD, RefuseSnapshots(is_on=False)
        self._comparison.request(storage.last_index())
        self._requests = 0
        self._serving: ServingActors
        self._consensus: Address[TransferLeadership | RefuseSnapshots]
        self._audit: FilteringBoundLogger

    def start(
        self,
        serving: ServingActors,
        consensus: Address[TransferLeadership | RefuseSnapshots],
        audit: FilteringBoundLogger,
    ) -> None:
        """Start the background thread. Call it before the actors run, so that a stored difference applies at once."""
        self._serving, self._consensus, self._audit = serving, consensus, audit
        self._storage.on_damage = lambda fault: audit.error("storage.damaged", reason=fault)
        if self._storage.damage:
            self._storage.on_damage(self._storage.damage)
        self._protect_copies()
        threading.Thread(target=self._run, name="scrub", daemon=True).start()

    def _run(self) -> Never:
        while True:
            time.sleep(POLL_S)
            self._scrubber.work(self._serving)

    def save(self) -> None:
        """Store the results of comparisons. Call it periodically, on a thread that may wait for the disk."""
        with self._save_lock, suppress(OSError):  # the next call retries
            if (markers := self._comparison.markers) != self._saved:
                write_markers(self._directory, self._saved, markers)
                self._saved = markers

    @property
    def is_outvoted(self) -> bool:
        """True if this node stops because a majority agrees on other data."""
        return self._comparison.markers.is_outvoted

    def finish(self) -> None:
        """Prepare the files for the next start, before the node stops."""
        self.save()
        end = now() + STOP_WAIT_S
        while self._storage.damage and not self._scrubber.failure and now() < end:
            time.sleep(POLL_S)
        if self.is_outvoted:
            self.save()
            text = describe_outvoted(self._directory)
            if not self._saved.is_outvoted:
                text += " That file could not be written, so do not let the node restart."
            self._log(LogMessage("critical", "data.differs", text, index=self._comparison.latest.last))
            time.sleep(REPORT_INTERVAL_S * 2)  # peers of release 0.6.0 record the reason only while this node runs

    def tell(self, message: IntegrityMessage, /) -> None:
        """Take a result of the store."""
        if isinstance(message, DigestComputed):
            self._comparison.latest = message
        else:
            self._scrubber.replies.put(message)

    def request(self) -> None:
        """Start a scrub and a comparison (`RAFT SCRUB`)."""
        self._scrubber.request()
        self._comparison.request(self._serving.store.last_applied)

    def report(self) -> Integrity:
        """Return this node's part of its health report."""
        scrubber, comparison = self._scrubber, self._comparison
        wants_digest, latest, differing = comparison.is_wanted, comparison.latest, comparison.differing_members
        return Integrity(
            is_scrubbing=scrubber.is_scrubbing,
            scrub_age_s=max(0, int(now() - scrubber.scrubbed_at)),
            damage=self._storage.damage,
            failure=scrubber.failure,
            repaired=scrubber.repaired,
            repairs=scrubber.repairs,
            damaged_copy=scrubber.damaged_copy,
            wants_digest=wants_digest,
            digest_index=latest.last,
            digest=latest.digest,
            is_quarantined=self.is_outvoted,
            is_disputed=bool(differing),
            differs_from=tuple(map(NodeId, sorted(differing))),
            quarantined_peers=tuple(map(NodeId, sorted(comparison.markers.outvoted))),
            tls_fault="" if self._tls is None or self._storage.loss else self._tls.fault,
        )

    def on_health(self, health: ClusterHealth, requests: int) -> None:
        """Act on a periodic assessment, on the core thread. `requests` counts the client requests at all nodes."""
        comparison, state = self._comparison, self._serving.store.records
        is_busy = self._scrubber.is_busy = requests - self._requests >= BUSY_REQUESTS
        self._requests = requests
        comparison.request(state.loaded_index)
        was_outvoted = self.is_outvoted
        comparison.judge(health.node, health.members)
        self._protect_copies()
        if self.is_outvoted and not was_outvoted:
            self._audit.error("data.differs")
            self._stop()
        lacks_snapshot = self._storage.damage and self._scrubber.failure
        if lacks_snapshot and health.leader == health.node and (best := best_follower(health.members)):
            self._consensus.tell(TransferLeadership(at=now(), to=best, cause=Cause.INTEGRITY))
        if step := comparison.next_step(health, now(), is_running=state.digest.is_running, is_busy=is_busy):
            self._serving.to_store.tell(step)

    def _protect_copies(self) -> None:
        """Tell the actors which snapshots they must not send or install, if that has changed."""
        if self._hold != self._comparison.hold:
            self._hold = self._comparison.hold
            self._serving.to_log_store.tell(self._hold)
        if self._refusal.is_on != (is_on := self.is_outvoted or bool(self._comparison.differing_members)):
            self._refusal = RefuseSnapshots(is_on=is_on)
            self._consensus.tell(self._refusal)
