"""Bugs in the election that follows at once when the leader disconnects or steps down."""

from __future__ import annotations

from typing import Final

from tests.mutants.mutant import Mutant

_FILE: Final = "actors/consensus/fast_failover.py"

FAST_FAILOVER: Final = (
    Mutant(
        name="closed-connection-ends-a-lease",
        file=_FILE,
        right="if peer != core.leader or self._term_without_lease != core.term:",
        wrong="if peer != core.leader:",
        bug="A follower stops refusing votes although its leader may use a lease.",
        shows="An isolated leader whose connections were reset serves a stale read.",
        situation="resets_under_leases",
    ),
    Mutant(
        name="follower-assumes-its-own-read-mode",
        file=_FILE,
        right="if message.no_lease is True:",
        wrong="if self._core.settings.declares_no_lease:",
        bug="A follower without lease reads assumes that its leader uses none either.",
        shows="An isolated leader with other settings, or of an older release, serves a stale read.",
        situation="resets_under_leases",
    ),
    Mutant(
        name="no-lease-holds-for-later-terms",
        file=_FILE,
        right="self._term_without_lease != core.term:",
        wrong="self._term_without_lease is None:",
        bug="One leader's declaration that it uses no lease is applied to its successors.",
        shows="A successor that uses a lease serves a stale read.",
        situation="resets_under_leases",
    ),
    Mutant(
        name="leader-with-a-lease-declares-none",
        file="actors/settings.py",
        right="return bool(self.fast_failover) and not self.lease_reads",
        wrong="return bool(self.fast_failover)",
        bug="A leader releases its followers from their promise although it uses a lease.",
        shows="An isolated leader whose connections were reset serves a stale read.",
        situation="resets_under_leases",
    ),
    Mutant(
        name="one-closed-connection-starts-a-term",
        file=_FILE,
        right="        for voter in self._other_followers:\n",
        wrong='        self._election.campaign("closed")\n        for voter in ():\n',
        bug="A follower campaigns on its own closed connection, without a majority's agreement.",
        shows="One reset deposes a healthy leader.",
        situation="single_resets",
    ),
    Mutant(
        name="report-counts-as-own-loss",
        file=_FILE,
        right="        if core.role is Role.PRE_CANDIDATE and message.term == core.term:\n",
        wrong="""\
        if core.heard_at != self._backdated_to:
            self.handle_closed(message.leader)
        if core.role is Role.PRE_CANDIDATE and message.term == core.term:
""",
        bug="A follower takes another's closed connection for proof that the leader has died.",
        shows="One reset deposes a healthy leader.",
        situation="single_resets",
    ),
    Mutant(
        name="all-followers-campaign-at-once",
        file=_FILE,
        right=" or any(rank > mine for rank in ranks):",
        wrong=":",
        bug="Every follower starts a pre-vote when a majority has lost the leader.",
        shows="The vote is split, and the failover takes an election timeout.",
        situation="crashed_leaders",
    ),
    Mutant(
        name="successor-chosen-by-id-alone",
        file=_FILE,
        right="any(rank > mine for rank in ranks)",
        wrong="any(rank.node > mine.node for rank in ranks)",
        bug="The follower with the highest id campaigns, whatever its log.",
        shows="Hedged replication has left it behind, so it cannot win, and the failover takes an election timeout.",
        situation="crashed_leaders",
    ),
    Mutant(
        name="first-majority-of-reports-decides",
        file=_FILE,
        right="if len(ranks) == len(followers) or not may_wait:",
        wrong="if True:",
        bug="A follower campaigns without waiting for the report of a voter that may rank higher.",
        shows="With five or seven voters, two campaign and split the vote.",
        situation="crashed_leaders",
    ),
    Mutant(
        name="reports-of-all-voters-are-awaited",
        file=_FILE,
        right="if len(ranks) == len(followers) or not may_wait:",
        wrong="if len(ranks) == len(followers):",
        bug="A follower waits without a limit for the report of a voter that is down.",
        shows="With one voter down, the failover takes an election timeout.",
        situation="crashed_leaders",
    ),
    Mutant(
        name="first-commit-waits-for-a-heartbeat",
        file=_FILE,
        right="self._uninformed = core.peers",
        wrong="self._uninformed = ()",
        bug="A new leader does not send its first commit index at once.",
        shows="The followers hold their clients' requests for a heartbeat interval after the election.",
        situation="crashed_leaders",
    ),
    Mutant(
        name="first-commit-sent-before-the-entry-matches",
        file=_FILE,
        right=" and leading.followers.match_index(peer) >= self._first_index:",
        wrong=":",
        bug="A new leader sends its first commit index to followers that have not acknowledged that entry yet.",
        shows="They cannot apply it, and hold their clients' requests until the next heartbeat.",
        situation="crashed_leaders",
    ),
    Mutant(
        name="step-down-is-not-announced",
        file="actors/consensus/terms.py",
        right="for peer in core.members.voting_peers:",
        wrong="for peer in ():",
        bug="A leader steps down without telling its followers.",
        shows="The failover takes a second election timeout.",
        situation="step_downs",
    ),
    Mutant(
        name="step-down-is-announced-to-one-follower",
        file="actors/consensus/terms.py",
        right="for peer in core.members.voting_peers:",
        wrong="for peer in core.members.voting_peers[:1]:",
        bug="Only one follower learns that the leader has stepped down.",
        shows="The failover takes a second election timeout.",
        situation="step_downs",
    ),
    Mutant(
        name="step-down-for-a-stalled-disk-is-not-announced",
        file="actors/consensus/timeouts.py",
        right='step_down("nothing becomes durable here", Cause.DISK_STALLED)',
        wrong='become_follower("nothing becomes durable here")',
        bug="A leader whose disk has stalled steps down without telling its followers.",
        shows="The failover takes a second election timeout.",
        situation="step_downs",
    ),
    Mutant(
        name="step-down-under-a-lease-is-ignored",
        file=_FILE,
        right="if core.leader is not None and self._may_elect:",
        wrong="if self._term_without_lease == core.term and core.leader is not None and self._may_elect:",
        bug="Followers keep refusing votes for the lease of a leader that has stepped down.",
        shows="The failover takes a second election timeout.",
        situation="step_downs",
    ),
    Mutant(
        name="step-down-is-announced-before-the-lease-ends",
        file="actors/consensus/terms.py",
        right="self.become_follower(reason)",
        wrong="(was_leader and self._leading.lease.holds(core.now)) or self.become_follower(reason)",
        bug="A leader announces that it steps down, but serves reads until its lease ends.",
        shows="A leader with a stalled disk that receives nothing serves a stale read.",
        situation="step_downs",
    ),
)
