"""Log replication on the follower: the receiver side of AppendEntries (Raft §5.3)."""

from dataclasses import replace
from typing import Final

from actors.consensus.core import Core
from messages.entry import Entry, version_in
from messages.ids import Instant, LogIndex, Term
from messages.log_store import Acknowledge, Append, Truncate
from messages.wire import AppendAccepted, AppendEntries, AppendRejected, LeaderCheck

_NEVER: Final = Instant(-1e18)


class Following:
    """Appends the current leader's entries. The log store sends the acknowledgement once they are durable."""

    def __init__(self, core: Core) -> None:
        self._core: Final = core
        self._checked_at = _NEVER
        """The time at which the last LeaderCheck was sent."""
        self._confirm_from = _NEVER
        """The earliest time for the next reply that confirms leadership without waiting for a busy disk.

        Two such replies per heartbeat interval are enough.
        """
        self.leader_commit_index = LogIndex(0)
        """The highest commit index that a leader has announced, which may be far ahead of the log. For monitoring."""

    def check_leader(self) -> None:
        """Send LeaderCheck to test whether the leader is alive, at most once per heartbeat interval.

        Any AppendEntries counts as the reply.
        """
        core = self._core
        assert core.leader is not None, "there is somebody to ask"
        if (core.now - self._checked_at) * 1000 < core.settings.heartbeat_ms:
            return
        self._checked_at = core.now
        check = LeaderCheck(src=core.me, dst=core.leader, leader=core.leader, term=core.term)
        core.datagrams.send(check)

    def append(self, message: AppendEntries) -> LogIndex | None:
        """Run the consistency check and append the new entries. Return the index that may be committed, or None if the
        message was rejected.

        The caller has checked that the message is from the leader of the current term.
        """
        log = self._core.log
        self._checked_at = _NEVER
        self.leader_commit_index = max(self.leader_commit_index, message.commit_index)
        if not log.terms.has(message.prev_log_index, message.prev_log_term):
            self._reject(message)
            return None
        new = self._new_entries(message)
        first = LogIndex(message.prev_log_index + 1 + len(message.entries) - len(new))
        if new and first <= log.commit_index:
            self._drop_impossible(message, "it replaces what is committed")
            return None
        if new and (needed := version_in(new)) > self._core.knows:
            self._drop_impossible(message, f"it needs version {needed} of the data, and {self._core.knows} is known")
            return None
        if new:
            self._take(first, new)
        validated = LogIndex(message.prev_log_index + len(message.entries))
        if not message.quiet:
            self.acknowledge(validated, message.at)
        return min(message.commit_index, validated)

    def _new_entries(self, message: AppendEntries) -> tuple[Entry, ...]:
        """Return the entries from the first one that the log lacks. Matching entries are never truncated (Raft
        §5.3).
        """
        terms = self._core.log.terms
        index = message.prev_log_index
        for position, entry in enumerate(message.entries):
            index = LogIndex(index + 1)
            if not terms.has(index, entry.term):
                return message.entries[position:]
        return ()

    def _take(self, first: LogIndex, entries: tuple[Entry, ...]) -> None:
        core = self._core
        after = LogIndex(first - 1)
        if after < core.log.last_index:
            core.audit.info("log.conflicted", after=after, last=core.log.last_index, term=core.term)
            core.log.truncate(after)
            core.log_store.tell(Truncate(after=after))
        core.log.append(entries)
        core.log_store.tell(Append(term=core.term, after=after, entries=entries, report=False))

    def acknowledge(self, validated: LogIndex, at: Instant) -> None:
        """Acknowledge the log up to `validated`, echoing the send time `at`. The reply leaves once that is durable.

        While the log store is busy with a long write, a reply that acknowledges no entry leaves at once. Like a
        rejection, it only confirms the leadership; without it the leader would step down for lack of a majority.
        """
        core = self._core
        assert core.leader is not None, "acknowledgements are for the leader"
        reply = AppendAccepted(
            src=core.me,
            dst=core.leader,
            leader=core.leader,
            term=core.term,
            match_index=validated,
            commit_index=core.log.commit_index,
            at=at,
            disk=core.disk,
            introduced=core.is_introduced,
        )
        if validated == 0 and core.settings.hedges and core.hard_state_is_durable:
            core.datagrams.send(reply)  # it acknowledges no entry, so it need not wait for the log store
            return
        core.log_store.tell(Acknowledge(reply=reply))
        if self._confirm_from <= core.now < core.disk_works_until and core.hard_state_is_durable:
            self._confirm_from = Instant(core.now + core.settings.heartbeat_ms / 2000)
            core.datagrams.send(replace(reply, match_index=LogIndex(0)))

    def _reject(self, message: AppendEntries) -> None:
        """Reject with a hint that lets the leader skip a whole conflicting term or all missing entries (Raft §5.3,
        end).
        """
        terms = self._core.log.terms
        prev = message.prev_log_index
        if prev > terms.last_index:
            self.reject(message, LogIndex(terms.last_index + 1), Term(0))
        else:
            self.reject(message, terms.first_index_of_run(prev), terms.term_at(prev))

    def reject(self, message: AppendEntries, conflict_index: LogIndex, conflict_term: Term) -> None:
        """Send AppendRejected, for a failed consistency check or a stale term."""
        core = self._core
        core.audit.info("append.rejected", peer=message.src, term=message.term, prev_log_index=message.prev_log_index)
        reply = AppendRejected(
            src=core.me,
            dst=message.src,
            leader=core.leader_or_nobody,
            term=core.term,
            prev_log_index=message.prev_log_index,
            conflict_index=conflict_index,
            conflict_term=conflict_term,
            at=message.at,
            disk=core.disk,
            introduced=core.is_introduced,
        )
        core.datagrams.send(reply)

    def reject_stale(self, message: AppendEntries) -> None:
        """Reject AppendEntries of an older term. The reply's term makes its sender step down (Raft §5.1)."""
        self.reject(message, LogIndex(self._core.log.last_index + 1), Term(0))

    def _drop_impossible(self, message: AppendEntries, reason: str) -> None:
        self._core.audit.warning("message.impossible", type=message.type, peer=message.src, reason=reason)
