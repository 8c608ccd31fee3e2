"""The rules that are graded, from basic to advanced: a test may rely on the rules above its own."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Final, TypeAlias

from simulator.grading.director import Director
from simulator.grading.situations import elections, figure_8, progress, reads, replication
from simulator.scenarios.ids import NodeId

Situation: TypeAlias = Callable[[Director, NodeId], Awaitable[None]]
"""A coroutine function that gets a settled cluster and its leader."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rule:
    """A rule of Raft and the situations that test it; each of them must be reached for the test to pass."""

    name: str
    section: str
    """The section of the extended Raft paper."""
    title: str
    advice: str
    """The advice for finding the bug after a failure."""
    situations: tuple[Situation, ...]
    rounds: int = 2
    """Number of times that each situation is played if the replica's timeouts are short enough."""
    is_basic: bool = False
    """True if the test relies on no other rule, so that a failure before its first fault is its own."""


_RULES: Final = (
    Rule(
        name="serve",
        section="§5.2, §5.3",
        title="A leader is elected and serves puts and gets",
        advice="Send hello first, elect a leader, and reply 'ok' with the request's MID once its entry is applied.",
        situations=(progress.no_faults,),
        rounds=1,
        is_basic=True,
    ),
    Rule(
        name="failover",
        section="§5.2",
        title="A majority replaces a killed leader",
        advice="Followers campaign after a randomized timeout. A majority is 3 of 5, including the replica itself.",
        situations=(progress.killed_leaders,),
        rounds=1,
        is_basic=True,
    ),
    Rule(
        name="catch-up",
        section="§5.3",
        title="A lagging follower gets the entries that it missed",
        advice="After a rejected AppendEntries, lower nextIndex and send again until the logs match.",
        situations=(progress.lagging_followers,),
    ),
    Rule(
        name="commit-before-reply",
        section="§5.3",
        title="A put is acknowledged only after a majority stores it",
        advice="Reply when the entry is committed, not when it is appended. A majority of five is three.",
        situations=(replication.isolated_leader, replication.one_follower),
    ),
    Rule(
        name="stale-leader",
        section="§5.1",
        title="AppendEntries of an earlier term is rejected",
        advice="Compare the message's term with currentTerm before changing the log.",
        situations=(replication.deposed_leader,),
    ),
    Rule(
        name="election-restriction",
        section="§5.4.1",
        title="A vote goes only to a candidate with an up-to-date log",
        advice="Compare the terms of the last entries first, and the lengths of the logs only if the terms are equal. "
        "If voters do that, check that a candidate counts no votes of its earlier campaigns.",
        situations=(elections.shorter_log, elections.longer_older_log),
    ),
    Rule(
        name="one-vote",
        section="§5.2",
        title="A replica votes once per term",
        advice="Record votedFor when granting a vote, check it before the next, and clear it only in a higher term.",
        situations=(elections.two_candidates,),
        rounds=3,
    ),
    Rule(
        name="log-matching",
        section="§5.3",
        title="A follower checks the term of the previous entry",
        advice="Reject AppendEntries, also a heartbeat, unless the entry at prevLogIndex has prevLogTerm. Delete a "
        "conflicting entry and all that follow it.",
        situations=(replication.conflict_at_term_start,),
    ),
    Rule(
        name="duplicate-votes",
        section="§5.2",
        title="A duplicated vote counts once",
        advice="Keep the set of voters, not a counter.",
        situations=(elections.duplicated_votes,),
        rounds=3,
    ),
    Rule(
        name="duplicate-acks",
        section="§5.3",
        title="A duplicated acknowledgement counts once",
        advice="Keep a matchIndex per follower, set from the index that the reply confirms. Do not count replies.",
        situations=(replication.duplicated_acknowledgements,),
    ),
    Rule(
        name="stale-votes",
        section="§5.1",
        title="A vote from an earlier term is ignored",
        advice="Count a vote only if the reply's term equals currentTerm, and start each campaign with no votes.",
        situations=(elections.delayed_votes,),
    ),
    Rule(
        name="stale-acks",
        section="§5.1",
        title="An acknowledgement from an earlier term is ignored",
        advice="Drop replies whose term is not currentTerm, and reset matchIndex after each election.",
        situations=(replication.delayed_acknowledgements,),
    ),
    Rule(
        name="delayed-append",
        section="§5.3",
        title="A delayed AppendEntries does not truncate the log",
        advice="Delete entries only from the first one whose term conflicts, not everything after prevLogIndex.",
        situations=(replication.delayed_append,),
    ),
    Rule(
        name="follower-commit",
        section="§5.3",
        title="A follower commits only entries that the leader has checked",
        advice="After the consistency check, set commitIndex to min(leaderCommit, prevLogIndex + the number of entries "
        "in this message). The length of the log is not a safe bound.",
        situations=(replication.commit_index_ahead, replication.conflict_within_term),
        rounds=1,
    ),
    Rule(
        name="replaced-entry",
        section="§5.3, §8",
        title="A put whose entry was replaced is not acknowledged",
        advice="Before replying for a committed index, check that its entry is still the one of the pending request.",
        situations=(replication.replaced_entry,),
    ),
    Rule(
        name="confirmed-reads",
        section="§8",
        title="A read is served only by a confirmed leader",
        advice="Put reads in the log, or hear from a majority after the read arrives, or hold a lease by the clock.",
        situations=(reads.partitioned_leader, reads.paused_leader),
    ),
    Rule(
        name="new-leader-reads",
        section="§8",
        title="A new leader commits an entry before it serves reads",
        advice="Append a no-op after the election, and hold reads until it is applied.",
        situations=(reads.new_leader,),
    ),
    Rule(
        name="figure-8",
        section="§5.4.2",
        title="An entry of an earlier term is not committed by counting",
        advice="Advance commitIndex to N only if the entry at N has currentTerm. Earlier entries commit with it.",
        situations=(figure_8.one_old_entry, figure_8.many_old_entries),
        rounds=1,
    ),
    Rule(
        name="message-loss",
        section="§5.5",
        title="The cluster recovers from lost messages",
        advice="Send unacknowledged entries again, and repeat an election that brings no majority.",
        situations=(progress.lost_messages,),
    ),
)

RULES: Final[Mapping[str, Rule]] = {rule.name: rule for rule in _RULES}
FIRST_RULE: Final = _RULES[0]
"""The rule without which no other can be tested."""
