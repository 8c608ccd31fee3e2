"""The port through which the control actors reach the network, the files, the operator's log and the process."""

from messages.ids import Instant
from protocol.archiving.archiver_table import ArchiverTable
from protocol.health.report import NodeReport
from server.control.messages import Assessed
from server.peers.relay import Nomination
from storage.files.markers import Markers


class Host:
    """The process that runs the control actors. No method blocks or has a result. This base class ignores all calls."""

    def log(self, message: str) -> None:
        """Write a line to the operator's log."""

    def publish(self, assessed: Assessed, *, is_round: bool) -> None:
        """Take the latest verdicts, which answer the next query."""

    def send_report(self, report: NodeReport, at: Instant) -> None:
        """Send this node's health report to its peers."""

    def note_election(self, at: float, text: str) -> None:
        """Add an election or a leadership transfer to the console's timeline."""

    def pace_scrub(self, *, requests: int) -> None:
        """Adapt the scrub to the number of client requests at all nodes since the previous health report."""

    def save_markers(self, markers: Markers) -> None:
        """Store the results of comparisons soon. If they mark this node as outvoted, also shut it down."""

    def nominate(self, nomination: Nomination | None, *, is_candidate: bool, is_waiting: bool) -> None:
        """Set these fields of the reachability reports. While `is_waiting`, unchanged observations matter too."""

    def acknowledge_reset(self, digest: str) -> None:
        """Tell `reset-password` that its reset to this hash is done."""

    def save_archivers(self, table: ArchiverTable) -> None:
        """Store the table soon, and keep the log that its archivers lack."""
