"""The rules that are graded, from basic to advanced: a test may rely on the rules above its own."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias, get_args

from simulator.explain.stall import Symptom
from simulator.grading.director import Director
from simulator.grading.proof import Proof
from simulator.grading.situations import (
    compare_and_set,
    elections,
    figure_8,
    leadership,
    pending_requests,
    progress,
    random_history,
    reads,
    replication,
    restarts,
    timers,
    votes,
)
from simulator.scenarios.ids import NodeId

Situation: TypeAlias = Callable[[Director, NodeId], Awaitable[Proof]]
"""A coroutine function that gets a settled cluster and its leader, and returns what it has seen go right."""
Milestone: TypeAlias = Literal["election", "replication", "failover", "partitions", "persistence", "liveness"]
MILESTONES: Final[tuple[Milestone, ...]] = get_args(Milestone)
"""The stages of writing a replica. The tests of a milestone may rely on the earlier ones."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rule:
    """A rule of Raft and the situations that test it; each of them must be reached for the test to pass."""

    name: str
    milestone: Milestone
    section: str
    """The section of the extended Raft paper."""
    title: str
    advice: str
    """The guess after a wrong reply, or after the liveness bug that the situation looks for."""
    situations: tuple[Situation, ...]
    stall_advice: str = ""
    """A guess after a stall with one of the `stall_symptoms`; only rules about progress have it."""
    stall_symptoms: tuple[Symptom, ...] = ()
    rounds: int = 2
    """Number of times that each situation is played if the replica's timeouts are short enough."""
    played_once: tuple[Situation, ...] = ()
    """The situations that are not played again, because they take much longer once the log has grown."""
    is_basic: bool = False
    """True if the test relies on no other rule, so that a failure during its set-up also fails this rule."""
    is_standalone: bool = False
    """True if the only situation is played once, right after the start, and is not given a leader."""
    needs_empty_log: bool = False
    """True if the only situation is played before any other put, and so before the replica's timing is known."""
    needs_steady_leaders: bool = False
    """True if the test can pass because a leader has stepped down, which proves nothing if all leaders soon do."""
    makes_rivals: bool = False
    """True if breaking this rule can give a term two leaders."""
    needs: Literal["", "--durable", "--protocol maelstrom"] = ""
    """The option without which the rule is not tested."""


_RULES: Final = (
    Rule(
        name="serve",
        milestone="replication",
        section="§5.2, §5.3",
        title="A leader is elected and serves puts and gets",
        advice="Apply every committed entry in order, and serve a get after the earlier puts. "
        "A follower's own data may be outdated.",
        stall_advice="A reply repeats the ID of its request.",
        stall_symptoms=("no reply", "unknown"),
        situations=(progress.no_faults,),
        is_basic=True,
        is_standalone=True,
    ),
    Rule(
        name="election",
        milestone="election",
        section="§5.2",
        title="An idle cluster elects a leader, and replaces a killed one",
        advice="A follower campaigns when it has not heard a leader for a random timeout.",
        stall_advice="A majority is 3 of 5, including the candidate itself.",
        stall_symptoms=("no leader",),
        situations=(leadership.idle_leaders,),
        is_basic=True,
        is_standalone=True,
    ),
    Rule(
        name="failover",
        milestone="failover",
        section="§5.2",
        title="A majority replaces a killed leader",
        advice="Followers must store every entry and apply it "
        "once it is committed, and a new leader must keep its log and its data.",
        stall_advice="A majority is 3 of 5, including the leader itself.",
        stall_symptoms=("no leader", "no commit", "unknown"),
        situations=(progress.killed_leaders,),
        rounds=1,
        is_basic=True,
    ),
    Rule(
        name="catch-up",
        milestone="replication",
        section="§5.3",
        title="A lagging follower gets the entries that it missed",
        advice="Reject AppendEntries whose prevLogIndex is beyond the end of the log, so that no entry is skipped.",
        stall_advice="After a rejected AppendEntries, lower nextIndex and send again until the logs match. "
        "A follower deletes only entries that conflict.",
        stall_symptoms=("rejections", "unknown"),
        situations=(progress.lagging_followers, progress.far_behind),
        rounds=1,
    ),
    Rule(
        name="commit-before-reply",
        milestone="replication",
        section="§5.3",
        title="A put is acknowledged only after a majority stores it",
        advice="Reply when the entry is committed, not when it is appended. A majority of five is three. "
        "Credit an acknowledgement to the follower that sent it, and count each follower once.",
        situations=(replication.isolated_leader, replication.first_follower, replication.last_follower),
    ),
    Rule(
        name="match-index",
        milestone="replication",
        section="§5.3",
        title="matchIndex covers only what the follower was sent",
        advice="Set matchIndex to prevLogIndex + the number of entries of the request that was acknowledged. Do not "
        "set it to the leader's own log length when the reply arrives: the log may have grown since. Sort indexes as "
        "numbers: as text, 10 comes before 9.",
        stall_advice="Sort indexes as numbers: as text, 10 comes before 9.",
        stall_symptoms=("no commit",),
        situations=(replication.more_digits, replication.late_acknowledgements, replication.lost_entries),
        played_once=(replication.more_digits,),
    ),
    Rule(
        name="duplicate-acks",
        milestone="replication",
        section="§5.3",
        title="A duplicated acknowledgement counts once",
        advice="Keep a matchIndex per follower, set from the index that the reply confirms. Do not count replies.",
        situations=(replication.duplicated_acknowledgements, replication.late_duplicated_acknowledgements),
    ),
    Rule(
        name="first-entry",
        milestone="replication",
        section="§5.3",
        title="The very first entry needs a majority too",
        advice="Start matchIndex and commitIndex below the index of the first entry: at 0 if the log begins at 1, and "
        "at -1 if it begins at 0.",
        situations=(replication.first_entry,),
        rounds=1,
        needs_empty_log=True,
    ),
    Rule(
        name="stale-leader",
        milestone="partitions",
        section="§5.1",
        title="AppendEntries of an earlier term is rejected",
        advice="Compare the message's term with currentTerm before changing the log.",
        situations=(replication.deposed_leader,),
    ),
    Rule(
        name="election-restriction",
        milestone="failover",
        section="§5.4.1",
        title="A vote goes only to a candidate with an up-to-date log",
        advice="Compare the terms of the last entries first, committed or not, and the lengths of the logs only if the "
        "terms are equal. If voters do that, check that a candidate counts only granted votes of this campaign.",
        situations=(elections.shorter_log, elections.shorter_log_unannounced, elections.longer_older_log),
        rounds=1,
    ),
    Rule(
        name="one-vote",
        milestone="failover",
        section="§5.2",
        title="A replica votes once per term",
        advice="Record votedFor when granting a vote, check it before the next, and clear it only in a higher term.",
        situations=(elections.two_candidates,),
        rounds=3,
        makes_rivals=True,
    ),
    Rule(
        name="self-vote",
        milestone="failover",
        section="§5.2",
        title="A candidate has voted for itself",
        advice="When starting an election, record the candidate's vote for itself in votedFor, so that it refuses a "
        "rival of the same term.",
        situations=(votes.rivals_ask_each_other,),
        makes_rivals=True,
    ),
    Rule(
        name="keep-vote",
        milestone="failover",
        section="§5.2",
        title="A vote is kept until the term ends",
        advice="Clear votedFor only when currentTerm increases. An AppendEntries of the current term must not clear "
        "it, even if it makes the replica a follower.",
        situations=(votes.accepted_append, votes.rejected_append),
        rounds=1,
        makes_rivals=True,
    ),
    Rule(
        name="step-down",
        milestone="failover",
        section="§5.1",
        title="A leader that sees a higher term becomes a follower",
        advice="A leader that adopts a higher term must stop leading, whether the term comes in a vote request, an "
        "AppendEntries or a reply, and even if it refuses the request. Check the term once, before any handler.",
        situations=(
            votes.leader_gets_vote_request,
            votes.leader_refuses_vote,
            votes.leader_gets_append,
            votes.leader_gets_rejection,
        ),
        needs_steady_leaders=True,
        rounds=1,
        makes_rivals=True,
    ),
    Rule(
        name="log-matching",
        milestone="partitions",
        section="§5.3",
        title="A follower checks the term of the previous entry",
        advice="Reject AppendEntries unless the entry at prevLogIndex has prevLogTerm. Delete a conflicting entry and "
        "all that follow it.",
        situations=(replication.entries_after_conflict, replication.conflict_at_term_start),
        rounds=1,
    ),
    Rule(
        name="heartbeat-check",
        milestone="partitions",
        section="§5.3",
        title="A heartbeat gets the consistency check too",
        advice="An AppendEntries without entries must pass the same consistency check, of prevLogIndex and "
        "prevLogTerm, before the follower acknowledges it or advances commitIndex. Even then, commitIndex may advance "
        "only up to prevLogIndex.",
        situations=(replication.heartbeat_at_conflict,),
        rounds=1,
    ),
    Rule(
        name="follower-ack",
        milestone="partitions",
        section="§5.3",
        title="A follower acknowledges only the entries that were checked",
        advice="Acknowledge prevLogIndex + the number of entries in the request, not the follower's whole log: entries "
        "beyond that may differ from the leader's.",
        situations=(replication.acknowledged_conflict,),
    ),
    Rule(
        name="duplicate-votes",
        milestone="failover",
        section="§5.2",
        title="A duplicated vote counts once",
        advice="Keep the set of voters, not a counter.",
        situations=(elections.duplicated_votes,),
        rounds=3,
        makes_rivals=True,
    ),
    Rule(
        name="stale-votes",
        milestone="failover",
        section="§5.1",
        title="A vote from an earlier term is ignored",
        advice="Count a vote only if the reply's term equals currentTerm, and start each campaign with no votes.",
        situations=(elections.delayed_votes, elections.accumulated_votes),
        makes_rivals=True,
    ),
    Rule(
        name="stale-acks",
        milestone="partitions",
        section="§5.1",
        title="An acknowledgement from an earlier term is ignored",
        advice="Drop replies whose term is not currentTerm, and reset matchIndex after each election.",
        situations=(replication.delayed_acknowledgements,),
    ),
    Rule(
        name="delayed-append",
        milestone="partitions",
        section="§5.3",
        title="A delayed AppendEntries changes nothing",
        advice="Delete entries only from the first one whose term conflicts, not everything after prevLogIndex, and "
        "append only those that are not in the log already.",
        situations=(replication.delayed_append, replication.duplicated_append),
        rounds=1,
    ),
    Rule(
        name="follower-commit",
        milestone="partitions",
        section="§5.3",
        title="A follower commits only entries that the leader has checked",
        advice="After the consistency check, set commitIndex to min(leaderCommit, prevLogIndex + the number of entries "
        "in this message). The length of the log is not a safe bound.",
        situations=(replication.commit_index_ahead, replication.conflict_within_term),
        rounds=1,
    ),
    Rule(
        name="replaced-entry",
        milestone="partitions",
        section="§5.3, §8",
        title="A request whose entry was replaced is not acknowledged",
        advice="Before replying for a committed index, check that its entry is still the one of the pending request. "
        "That holds too when a deposed leader is elected again.",
        situations=(replication.replaced_entry, pending_requests.replaced_reads, replication.pending_when_reelected),
    ),
    Rule(
        name="apply-committed",
        milestone="partitions",
        section="§5.3",
        title="Only committed entries are applied",
        advice="Change the data only for entries up to commitIndex, on the leader too, and not when they are appended. "
        "Check that leaderCommit is not off by one.",
        situations=(replication.overwritten_on_follower, replication.overwritten_on_leader),
        rounds=1,
    ),
    Rule(
        name="confirmed-reads",
        milestone="partitions",
        section="§8",
        title="A read is served only by a confirmed leader",
        advice="Put reads in the log, or hear from a majority after the read arrives, or hold a lease by the clock.",
        situations=(reads.partitioned_leader, reads.paused_leader),
        needs_steady_leaders=True,
    ),
    Rule(
        name="new-leader-reads",
        milestone="partitions",
        section="§8",
        title="A new leader commits an entry before it serves reads",
        advice="Append a no-op after the election, and hold reads until it is applied.",
        situations=(reads.new_leader,),
    ),
    Rule(
        name="figure-8",
        milestone="partitions",
        section="§5.4.2",
        title="An entry of an earlier term is not committed by counting",
        advice="Advance commitIndex to N only if the entry at N has currentTerm. Earlier entries commit with it.",
        situations=(figure_8.one_old_entry, figure_8.many_old_entries),
        rounds=1,
    ),
    Rule(
        name="message-loss",
        milestone="failover",
        section="§5.5",
        title="The cluster recovers from lost messages",
        advice="Assume that any message may be lost: advance matchIndex only on a reply, and accept entries only after "
        "the consistency check.",
        stall_advice="Send unacknowledged entries again.",
        stall_symptoms=("no commit", "unknown"),
        situations=(progress.lost_messages,),
    ),
    Rule(
        name="compare-and-set",
        milestone="replication",
        section="§8",
        title="A cas compares and sets in one step",
        advice="Put every cas in the log, and compare when its entry is applied, on every node. Reply with the error "
        "20 if the key does not exist, and with 22 if it has another value.",
        situations=(compare_and_set.concurrent_swaps,),
        rounds=1,
        needs="--protocol maelstrom",
    ),
    Rule(
        name="definite-errors",
        milestone="partitions",
        section="§8",
        title="A request that got a definite error never takes effect",
        advice="An error such as 11 or 14 promises that the request never takes effect. Once a request is in a log or "
        "has been forwarded, a later leader may commit it, even if this node's copy was overwritten: reply with the "
        "indefinite error 0 or 13, or not at all.",
        situations=(
            pending_requests.surviving_entries,
            pending_requests.overwritten_entry_returns,
            pending_requests.delayed_commit,
        ),
        needs="--protocol maelstrom",
    ),
    Rule(
        name="linearizable",
        milestone="partitions",
        section="§8",
        title="Random requests to all replicas are linearizable during partitions",
        advice="Random requests do not show which rule is broken; fix the other failed rules first. The usual causes "
        "are a read from a replica's own data, and a reply before the entry is committed.",
        stall_advice="After a partition, the leader must bring the logs of the other replicas up to date.",
        stall_symptoms=("rejections", "unknown"),
        situations=(random_history.with_partitions,),
        is_basic=True,
        is_standalone=True,
    ),
    Rule(
        name="durable-log",
        milestone="persistence",
        section="Figure 2",
        title="The log survives a kill",
        advice="Save entries before acknowledging them, committed or not, and on the leader before it counts itself. "
        "Save the deletion of conflicting entries too. After a restart, apply the log again as it is committed.",
        situations=(
            restarts.all_replicas,
            restarts.follower_with_entry,
            restarts.leader_with_entry,
            restarts.replaced_entries,
        ),
        rounds=1,
        needs="--durable",
    ),
    Rule(
        name="durable-term",
        milestone="persistence",
        section="Figure 2",
        title="currentTerm survives a kill",
        advice="Save currentTerm whenever it changes, before sending anything. The last entry's term can be older.",
        situations=(restarts.voters_before_old_leader, restarts.follower_before_old_leader),
        needs_steady_leaders=True,
        rounds=1,
        needs="--durable",
        makes_rivals=True,
    ),
    Rule(
        name="durable-vote",
        milestone="persistence",
        section="Figure 2",
        title="votedFor survives a kill",
        advice="Save votedFor with currentTerm before granting a vote, and restore both at the start.",
        situations=(restarts.voters_before_rival,),
        rounds=1,
        needs="--durable",
        makes_rivals=True,
    ),
    Rule(
        name="vote-timer",
        milestone="liveness",
        section="§5.2",
        title="A refused vote request does not restart the election timer",
        advice="Restart the election timer when you grant a vote, not for every request. Otherwise a candidate that "
        "cannot win keeps the others from campaigning.",
        situations=(timers.refused_requests,),
        rounds=1,
    ),
    Rule(
        name="stale-timer",
        milestone="liveness",
        section="§5.2",
        title="AppendEntries of an earlier term does not restart the election timer",
        advice="Compare the terms first, and restart the election timer only for the leader of the current term.",
        situations=(timers.outdated_heartbeats,),
        rounds=1,
    ),
    Rule(
        name="rejection-timer",
        milestone="liveness",
        section="§5.2",
        title="Rejected AppendEntries of the current term restarts the election timer",
        advice="Restart the election timer for every AppendEntries of the current term, before the consistency check.",
        situations=(timers.rejected_heartbeats,),
        rounds=1,
    ),
    Rule(
        name="lost-election",
        milestone="liveness",
        section="§5.2",
        title="A candidate follows the leader of its term",
        advice="A candidate that gets AppendEntries of its own term becomes a follower, and restarts its timer.",
        situations=(timers.lost_election,),
        rounds=1,
    ),
    Rule(
        name="new-term-vote",
        milestone="liveness",
        section="§5.1",
        title="A vote of an earlier term does not count against a candidate",
        advice="Adopt a higher term and clear votedFor first, and only then decide on the vote.",
        situations=(timers.repeated_request,),
        rounds=1,
    ),
    Rule(
        name="reply-term",
        milestone="liveness",
        section="§5.1",
        title="A higher term in a reply deposes a leader",
        advice="Reply with currentTerm, and check the term of every message, also that of a reply.",
        situations=(timers.higher_term_in_reply,),
        needs_steady_leaders=True,
        rounds=1,
    ),
)

RULES: Final[Mapping[str, Rule]] = {rule.name: rule for rule in _RULES}
FIRST_RULE: Final = _RULES[0]
"""The rule that is tested first, because all other tests rely on it."""
