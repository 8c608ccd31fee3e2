"""The rules that a run is checked against, and the collection of their violations."""

from collections import Counter
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from audit.rules.model.place import Place

SHOWN_OF_EACH_RULE_MAX: Final = 20
"""Maximum number of violations kept per rule; the rest are only counted. A faulty replica may cause one per message."""


class Rule(StrEnum):
    """A checked rule. Its name gives its stable ID. Its value, with its source, is the `rule` of JSON output."""

    ELECTION_SAFETY = "one leader per term (Raft §5.2)"
    ELECTED_BY_A_MAJORITY = "a leader has the votes of a majority (Raft §5.2)"
    ONE_VOTE = "one vote per term (Raft §5.2)"
    NO_VOTE_AFTER_DATA_LOSS = "a replica that forgot its votes does not vote (Raft Figure 2)"
    LEADER_APPEND_ONLY = "a leader only appends (Raft §5.3)"
    LOG_MATCHING = "index and term name one entry behind one predecessor (Raft §5.3)"
    LOG_TERMS_MONOTONIC = "terms never fall along a log (Raft §5.3)"
    COMMITTED_NOT_TRUNCATED = "what is committed is never truncated (Raft §5.4)"
    LEADER_COMPLETENESS = "a leader has all that was committed before its term (Raft §5.4)"
    STATE_MACHINE_SAFETY = "all replicas apply the same entries (Raft §5.4.3)"
    APPLIED_IN_ORDER = "entries are applied in log order, each once (Raft §5.3)"
    COMMIT_BY_MAJORITY = "what is committed is stored by a majority (Raft §5.3)"
    COMMIT_OWN_TERM = "a leader commits by counting entries of its own term only (Raft §5.4.2)"
    DURABLE_BEFORE_REPLY = "what is promised is durable before (Raft Figure 2)"
    RESTORED_AFTER_RESTART = "what was durable comes back after a restart (Raft Figure 2)"
    SNAPSHOT_COMMITTED = "a snapshot includes what is committed and applied (Raft §7)"
    SNAPSHOT_MATCHES_LOG = "a snapshot says what the log up to its last entry says (Raft §7)"
    LEADER_IS_VOTER = "only a member that votes leads, or one whose removal is not committed (thesis §4.1, §4.2.2)"
    SINGLE_SERVER_CHANGE = "voters come and go one at a time (thesis §4.1)"
    CHANGE_AFTER_COMMIT = "members change behind a commit of the term, and of the change before (thesis §4.1)"
    CATCH_UP_BEFORE_VOTING = "a newcomer votes when it has the log (thesis §4.2.1)"
    NODE_ID_NOT_REUSED = "a member's name is given once (members)"
    ONE_ID_PER_DIRECTORY = "a directory is one member (members)"
    DATA_VERSION_MONOTONIC = "the version of the data never falls (members)"
    TERM_MONOTONIC = "terms never fall at a replica (Raft §5.1)"
    COMMIT_INDEX_MONOTONIC = "a commit index never falls (Raft Figure 2)"
    MESSAGE_INTEGRITY = "what arrives is what was sent (network)"
    TRAILS_AGREE = "replicas and their network tell the same of each datagram (network)"
    ONE_REPLY = "each request is answered at most once, and only requests are (contract)"
    REJECTED_NOT_APPLIED = "a put that was answered redirect or fail has no effect (contract)"
    OK_MEANS_COMMITTED = "a put is answered ok when its entry is committed (contract)"
    WRITES_REQUESTED = "only what a client asked for is written (contract)"
    LINEARIZABLE = "clients see one copy of the data (contract)"
    ELECTION_RESTRICTION = "a vote goes only to a candidate whose log is up-to-date (Raft §5.4.1)"

    @property
    def id(self) -> str:
        """The stable ID, such as `log-matching`."""
        return self.name.lower().replace("_", "-")

    @property
    def heading(self) -> str:
        """The title and ID, as text output shows them."""
        return f"{TITLES[self]} [{self.id}]"


TITLES: Final = {
    Rule.ELECTION_SAFETY: "Election Safety: at most one leader is elected in a term",
    Rule.ELECTED_BY_A_MAJORITY: "A leader is elected with the votes of a majority",
    Rule.ONE_VOTE: "A replica votes for at most one candidate in a term",
    Rule.ELECTION_RESTRICTION: "A replica votes only for a candidate whose log is at least as up-to-date",
    Rule.NO_VOTE_AFTER_DATA_LOSS: "A replica that lost its stored votes does not vote again",
    Rule.LEADER_APPEND_ONLY: "Leader Append-Only: a leader never overwrites or deletes its own entries",
    Rule.LOG_MATCHING: "Log Matching: logs with an entry of the same index and term are identical up to it",
    Rule.LOG_TERMS_MONOTONIC: "The terms of a log's entries never decrease",
    Rule.COMMITTED_NOT_TRUNCATED: "Committed entries are never truncated",
    Rule.LEADER_COMPLETENESS: "Leader Completeness: a leader has all entries committed in earlier terms",
    Rule.STATE_MACHINE_SAFETY: "State Machine Safety: all replicas apply the same entry at each index",
    Rule.APPLIED_IN_ORDER: "Entries are applied in log order, each exactly once",
    Rule.COMMIT_BY_MAJORITY: "An entry is committed only after a majority has stored it",
    Rule.COMMIT_OWN_TERM: "A leader commits by counting replicas only for entries of its own term",
    Rule.DURABLE_BEFORE_REPLY: "Terms, votes and entries are on disk before a message relies on them",
    Rule.RESTORED_AFTER_RESTART: "Durable state survives a restart",
    Rule.SNAPSHOT_COMMITTED: "A snapshot covers only committed and applied entries",
    Rule.SNAPSHOT_MATCHES_LOG: "A snapshot equals the result of applying the log up to its last index",
    Rule.LEADER_IS_VOTER: "A leader is a voter, or its removal is not committed yet",
    Rule.SINGLE_SERVER_CHANGE: "A membership change adds or removes at most one voter",
    Rule.CHANGE_AFTER_COMMIT: "A membership change waits until the last one and an entry of the term commit",
    Rule.CATCH_UP_BEFORE_VOTING: "A new member becomes a voter only after it has caught up",
    Rule.NODE_ID_NOT_REUSED: "A node ID is never reused for another member",
    Rule.ONE_ID_PER_DIRECTORY: "A data directory has only one node ID",
    Rule.DATA_VERSION_MONOTONIC: "The cluster's data version never decreases",
    Rule.TERM_MONOTONIC: "A replica's current term never decreases",
    Rule.COMMIT_INDEX_MONOTONIC: "A replica's commit index never decreases",
    Rule.MESSAGE_INTEGRITY: "Every received message was sent, with the same content",
    Rule.TRAILS_AGREE: "The replicas' trails and the network's trail record the same datagrams",
    Rule.ONE_REPLY: "Each request gets at most one reply, and each reply has a request",
    Rule.REJECTED_NOT_APPLIED: "A put that got `redirect` or `fail` is never applied",
    Rule.OK_MEANS_COMMITTED: "A put gets `ok` only after its entry is committed",
    Rule.WRITES_REQUESTED: "Every applied write was requested by a client",
    Rule.LINEARIZABLE: "Linearizability: each request takes effect at one instant between call and reply",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Violation:
    """A violation of a rule: a description, and the trail lines that show it, with the latest one last."""

    rule: Rule
    sentence: str
    places: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.rule.heading}: {self.sentence} ({', '.join(self.places)})"


class Violations:
    """Collector that counts all violations and keeps the first few of each rule."""

    def __init__(self) -> None:
        self.kept: Final[list[Violation]] = []
        self.counts: Final[Counter[Rule]] = Counter()
        self.examined: Final[set[Rule]] = set()
        """The rules for which a checker had evidence. Only these may be reported as held."""

    def report(self, rule: Rule, sentence: str, *places: str | Place | None) -> None:
        """Record a violation. Places that are None or duplicates are omitted."""
        self.counts[rule] += 1
        if self.counts[rule] <= SHOWN_OF_EACH_RULE_MAX:
            named = (place if place is None or isinstance(place, str) else place.place for place in places)
            shown = tuple(dict.fromkeys(place for place in named if place is not None))
            self.kept.append(Violation(rule=rule, sentence=sentence, places=shown))
