"""The connection of a node's `Scrubber` and `Comparison` to its actors and its health reports."""

import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final, Never

from msgspec import UNSET, UnsetType
from structlog.typing import FilteringBoundLogger

from actors.runtime.clock import now
from kvstore.wiring import ServingActors
from messages.address import Address
from messages.causes import Cause
from messages.consensus import AvoidLeadership, TransferLeadership
from messages.ids import NodeId
from messages.kvstore.integrity import DigestComputed, IntegrityMessage
from messages.kvstore.store import Quarantine
from server.comparison import Comparison
from server.monitoring.cluster_health import ClusterHealth
from server.monitoring.monitored_storage import TimedStorage
from server.monitoring.report import Integrity, State
from server.net.tls import Tls
from server.peers.identity import IdentityFile
from server.scrubber import POLL_S, Scrubber

BUSY_REQUESTS: Final = 50
"""Number of client requests at all nodes between two health reports from which the cluster counts as busy."""

STOP_WAIT_S: Final = 20.0
"""Maximum seconds that a stopping node waits for a repair, without which it could not start again."""


class IntegrityService:
    """Finds damaged files and different data.

    A quarantined node campaigns only if it may have the only complete log of the remaining majority. If it
    wins, it serves nothing, passes on its entries, and hands over.
    """

    def __init__(
        self,
        storage: TimedStorage,
        directory: Path,
        identity: IdentityFile,
        tls: Tls | None,
        log: Callable[[str], None],
    ) -> None:
        self._storage: Final = storage
        self._tls: Final = tls
        self._scrubber: Final = Scrubber(storage, directory, identity, log)
        self._comparison: Final = Comparison(directory, log, now())
        self._comparison.request(storage.last_index())
        self._requests = 0
        self._serving: ServingActors
        self._consensus: Address[TransferLeadership | AvoidLeadership]
        self._audit: FilteringBoundLogger
        self.successor: NodeId | UnsetType = UNSET
        """The follower that should lead when this node stops; unset if any will do, because none is quarantined."""

    def start(
        self,
        serving: ServingActors,
        consensus: Address[TransferLeadership | AvoidLeadership],
        audit: FilteringBoundLogger,
    ) -> None:
        """Start the background thread. Call it before the actors run, so that an earlier quarantine applies at once."""
        self._serving, self._consensus, self._audit = serving, consensus, audit
        self._storage.on_damage = lambda fault: audit.error("storage.damaged", reason=fault)
        if self._storage.damage:
            self._storage.on_damage(self._storage.damage)
        self._storage.on_install = self._comparison.note_snapshot
        self._enforce_quarantine()
        threading.Thread(target=self._run, name="scrub", daemon=True).start()

    def _run(self) -> Never:
        while True:
            time.sleep(POLL_S)
            self._scrubber.work(self._serving)

    def save(self) -> None:
        """Store the results of comparisons. Call it periodically, on a thread that may wait for the disk."""
        self._comparison.save()

    def finish(self) -> None:
        """Prepare the files for the next start, before the node stops."""
        self.save()
        end = now() + STOP_WAIT_S
        while self._storage.damage and not self._scrubber.failure and now() < end:
            time.sleep(POLL_S)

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
        wants_digest, latest = comparison.is_wanted, comparison.latest
        return Integrity(
            is_scrubbing=scrubber.is_scrubbing,
            scrub_age_s=max(0, int(now() - scrubber.scrubbed_at)),
            damage=self._storage.damage,
            failure=scrubber.failure,
            repaired=scrubber.repaired,
            repairs=scrubber.repairs,
            wants_digest=wants_digest,
            digest_index=latest.last,
            digest=latest.digest,
            is_quarantined=comparison.is_quarantined,
            is_disputed=comparison.is_disputed,
            is_unconfirmed=comparison.is_unconfirmed,
            quarantined_peers=tuple(map(NodeId, sorted(comparison.quarantined_peers))),
            tls_fault="" if self._tls is None or self._storage.loss else self._tls.fault,
        )

    def on_health(self, health: ClusterHealth, requests: int) -> None:
        """Act on a periodic assessment, on the core thread. `requests` counts the client requests at all nodes."""
        comparison, state = self._comparison, self._serving.store.records
        is_busy = self._scrubber.is_busy = requests - self._requests >= BUSY_REQUESTS
        self._requests = requests
        comparison.request(state.loaded_index)
        comparison.judge(health)
        self._enforce_quarantine()
        best = _best_follower(health)
        self.successor = best if any(each.state == State.QUARANTINED for each in health.members) else UNSET
        lacks_snapshot = comparison.is_quarantined or (self._storage.damage and self._scrubber.failure)
        if lacks_snapshot and best is not UNSET and health.leader == health.node:
            self._consensus.tell(TransferLeadership(at=now(), to=best, cause=Cause.INTEGRITY))
        if step := comparison.next_step(health, now(), is_running=state.digest.is_running, is_busy=is_busy):
            self._serving.to_store.tell(step)

    def _enforce_quarantine(self) -> None:
        if self._comparison.is_quarantined and not self._storage.is_quarantined:
            self._audit.error("data.differs")
            self._storage.is_quarantined = True
            self._consensus.tell(AvoidLeadership())
            self._serving.to_store.tell(Quarantine())


def _best_follower(health: ClusterHealth) -> NodeId | UnsetType:
    able = [each for each in health.members if each.role == "follower" and each.state == State.HEALTHY]
    return NodeId(max(able, key=lambda each: each.leader_priority).node) if able else UNSET
