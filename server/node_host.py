"""The `Host` of the control actors in a real process."""

from collections.abc import Callable
from typing import Final

import msgspec

from actors.runtime.clock import now
from messages.address import Address
from messages.ids import Instant
from protocol.archiving.archiver_table import ArchiverTable
from protocol.health.report import NodeReport, decode_report
from server.control.host import Host
from server.control.messages import Assessed, ReportReceived
from server.lifecycle import request_stop
from server.monitoring.record import HealthRecord
from server.node_files import NodeFiles
from server.password_files import PasswordFiles
from server.peers.relay import Nomination
from server.peers.transport import Network
from server.sampler import PeerSampler
from storage.files.markers import Markers


class NodeHost(Host):
    """Carries out the control actors' decisions, and keeps their latest verdicts. `Host` describes the methods."""

    def __init__(
        self,
        *,
        say: Callable[[str], None],
        files: NodeFiles,
        passwords: PasswordFiles,
        network: Network,
        sampler: PeerSampler,
        record: HealthRecord,
        health: Address[ReportReceived],
    ) -> None:
        self._passwords: Final = passwords
        self._say: Final = say
        self._files: Final = files
        self._network: Final = network
        self._sampler: Final = sampler
        self._record: Final = record
        self._health: Final = health
        self.latest: Assessed | None = None
        """The latest verdicts. Any thread may read them."""
        self.digest_index = 0

    def receive_report(self, payload: bytes) -> None:
        """Pass a peer's encoded report to the health actor, unless it is malformed."""
        if (report := decode_report(payload)) is not None and report.node != self._network.admission.me.node:
            self._record.count(report, at := now())
            self._health.tell(ReportReceived(report=report, at=at))

    def log(self, message: str) -> None:
        """Write to the operator's log."""
        self._say(message)

    def publish(self, assessed: Assessed, *, is_round: bool) -> None:
        """Keep the verdicts, and add periodic ones to the history."""
        self.latest = assessed
        if is_round:
            self._record.record(assessed.cluster, assessed.at)

    def send_report(self, report: NodeReport, at: Instant) -> None:
        """Encode and send the report."""
        self._network.send_health_report(msgspec.json.encode(report))
        self._record.count(report, at)
        if report.integrity is not None:
            self.digest_index = report.integrity.digest_index

    def note_election(self, at: float, text: str) -> None:
        """Add the event to the timeline."""
        self._record.timeline.add_election(at, text)

    def pace_scrub(self, *, requests: int) -> None:
        """Set the scrubber's pauses."""
        self._files.scrubber.client_requests = requests

    def save_markers(self, markers: Markers) -> None:
        """Store the markers in the background, and stop an outvoted node as SIGTERM does."""
        self._files.replace_markers(markers)
        if markers.is_outvoted:
            request_stop()

    def nominate(self, nomination: Nomination | None, *, is_candidate: bool, is_waiting: bool) -> None:
        """Update the reachability reports."""
        self._sampler.nominate(nomination, is_candidate=is_candidate, is_waiting=is_waiting)

    def acknowledge_reset(self, digest: str) -> None:
        """Empty the request file, on the thread that reads it."""
        self._passwords.acknowledge(digest)

    def save_archivers(self, table: ArchiverTable) -> None:
        """Store the table in the background."""
        self._files.archivers.replace(table)
