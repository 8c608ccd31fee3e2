"""The policies of releases up to 0.7.0, in which Consensus sent some AppendEntries itself. No node uses them.

The setting `direct_appends` selects them, so that the trails of those releases replay, and their actor tests pass.
"""

from dataclasses import replace

from msgspec import UNSET

from actors.consensus.leader_messages import append_entries
from actors.consensus.policies.hedged import HedgedPolicy
from actors.consensus.policies.send_to_all import ReplicationPolicy
from actors.consensus.policies.thrifty import ThriftyPolicy
from messages.entry import Entry
from messages.ids import LogIndex, NodeId, Term
from messages.replicator import Replicate


class DirectPolicy(ReplicationPolicy):
    """Sends new entries to up-to-date followers itself. Their replicators only retransmit."""

    def replicate(self, entries: tuple[Entry, ...]) -> list[tuple[NodeId, Replicate]]:
        """Send the copies that a replicator would send at once, and mark them as sent in its message."""
        return [(peer, self._send(peer, message)) for peer, message in super().replicate(entries)]

    def _send(self, peer: NodeId, message: Replicate) -> Replicate:
        if message.copies is UNSET:
            return message
        for _ in range(message.copies):
            self._core.datagrams.send(append_entries(self._core, peer, message.entries))
        return replace(message, sent=True, copies=UNSET)


class DirectThriftyPolicy(DirectPolicy, ThriftyPolicy):
    """Thrifty replication that sends new entries itself."""


class DirectHedgedPolicy(DirectPolicy, HedgedPolicy):
    """Hedged replication that sends new entries and confirmation requests itself."""

    def _request_confirmation(self, peer: NodeId) -> None:
        empty = append_entries(self._core, peer, ())
        self._core.datagrams.send(replace(empty, prev_log_index=LogIndex(0), prev_log_term=Term(0)))
