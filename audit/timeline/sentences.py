"""Sentences about what a node does, from its audit events. `play` prints them, and the page has them as captions."""

from collections.abc import Iterator, Mapping
from enum import IntEnum
from pathlib import PurePath
from typing import Final, NamedTuple

from audit.reading.crashes import describe_crash
from audit.timeline.describe_messages import by_write
from messages.entry import Entry
from messages.log_store import Append, Truncate

_REASONS: Final = {
    "a leader lives": "a leader was heard from recently",
    "its log is not up-to-date": "the candidate's log is less up to date",
    "its term is over": "the candidate's term is out of date",
    "voted for another": "the vote went to another candidate",
    "no majority was heard": "no majority replied for an election timeout",
    "a leader of this term": "an append came from the leader of this term",
    "nothing becomes durable here": "its disk completed no write for an election timeout",
}


class Weight(IntEnum):
    """The part that a sentence has in the story of a run. The values are embedded in the page."""

    DETAIL = 0
    """Shown only to those who step through all events."""
    CAUSE = 1
    """Shown together with the key event that it leads to."""
    KEY = 2
    ENTRY = 3
    """A key event in a short run, and else a detail."""


class Sentence(NamedTuple):
    """A sentence without its subject, which is the node."""

    text: str
    weight: Weight = Weight.KEY


class Narration:
    """Describes the events of one process, and keeps its role, term and commit index."""

    def __init__(self) -> None:
        self.role = "follower"
        self.term = self.commit_index = self.campaigns = 0

    def describe(self, event: Mapping[str, object], *, is_new: bool = False) -> Sentence | None:
        """Note an event, and describe it if it is a step of Raft. A process `is_new` for an election timeout."""
        match event:
            case {"event": "role.changed", "role": role, "reason": str(reason), "term": int(term)}:
                sentence = self._role_change(str(role), term, self._worded(reason))
                self.role, self.term = str(role), term
                return sentence
            case {"event": "term.advanced", "term": int(term)}:
                self.term = term
                return Sentence(f"moved to term {term}", Weight.DETAIL)
            case {"event": "terms.skipped", "count": int(count)}:
                return Sentence(f"skipped {count} terms, because it had not heard from a leader recently")
            case {"event": "state.restored", "term": int(term)} if term:
                self.term = term
                return Sentence(f"started as a follower in term {term}, with the log and the vote from disk")
            case {"event": "machine.failed", "file": str(file)}:
                return Sentence(f"went on after {describe_crash({**event, 'file': PurePath(file).name})}")
            case _:
                return self._vote(event, is_new=is_new) or self._replication(event)

    def _vote(self, event: Mapping[str, object], *, is_new: bool) -> Sentence | None:
        match event:
            case {"event": "pre_vote.answered", "candidate": candidate, "refusal": str(reason)}:
                return Sentence(f"refused {candidate} a pre-vote: {self._worded(reason, is_new=is_new)}", Weight.CAUSE)
            case {"event": "pre_vote.answered", "candidate": candidate}:
                return Sentence(f"granted {candidate} a pre-vote", Weight.DETAIL)
            case {"event": "vote.refused", "candidate": candidate, "reason": str(reason)}:
                return Sentence(f"refused {candidate} a vote: {self._worded(reason, is_new=is_new)}", Weight.CAUSE)
            case {"event": "vote.granted", "candidate": candidate, "term": term}:
                return Sentence(f"voted for {candidate} in term {term}")
            case _:
                return None

    def _replication(self, event: Mapping[str, object]) -> Sentence | None:
        match event:
            case {"event": "append.rejected", "peer": peer, "term": int(term), "prev_log_index": index}:
                reason = f"term {term} is over" if term < self.term else f"entry {index} is missing or has another term"
                return Sentence(f"rejected an append from {peer}: {reason}", Weight.CAUSE)
            case {"event": "entry.committed", "first": first, "last": int(last), "decided": is_leader}:
                self.commit_index = last
                entries = f"entry {last}" if first == last else f"its log up to entry {last}"
                reason = f"a majority has entry {last}, which is of the current term"
                decided = Sentence(f"committed {entries}: {reason}", Weight.ENTRY)
                return decided if is_leader else Sentence(f"learned that {entries} is committed", Weight.DETAIL)
            case {"event": "log.conflicted", "after": int(after)}:
                return Sentence(
                    f"found a conflict: the leader's entry {after + 1} has another term, and takes precedence"
                )
            case {"event": "request.held"}:
                return Sentence("held the request, to redirect it as soon as a leader is heard from", Weight.ENTRY)
            case {"event": "snapshot.installed", "last_included": last}:
                return Sentence(f"installed the leader's snapshot, which replaces its log up to entry {last}")
            case {"event": "state.replaced", "last": int(last)}:
                self.commit_index = max(self.commit_index, last)
            case _:
                pass
        return None

    def _worded(self, reason: str, *, is_new: bool = False) -> str:
        if reason.endswith("of a newer term"):
            return f"a message ({reason.split(maxsplit=1)[0]}) showed a newer term"
        if reason == "a leader lives" and self.role == "leader":
            return "it considers itself the leader"
        if reason == "a leader lives" and is_new:
            return "a node that has just started waits for a leader first"
        return _REASONS.get(reason, reason)

    def _role_change(self, role: str, term: int, reason: str) -> Sentence:
        if role == "pre_candidate":
            self.campaigns += 1
            asked = f"asked for pre-votes for term {term + 1}"
            is_timeout = reason == "election timeout"
            return Sentence(
                f"timed out without hearing from a leader, and {asked}" if is_timeout else f"{asked}: {reason}"
            )
        if role == "candidate":
            became = f"became a candidate in term {max(term, self.term + 1)}"  # up to 2.0.0, `term` was the old one
            if reason == "election timeout":
                self.campaigns += 1
                return Sentence(f"timed out, {became}, and voted for itself")
            return Sentence(f"won the pre-vote, and {became}" if reason == "pre-vote won" else f"{became}: {reason}")
        if role == "leader":
            return Sentence(f"became LEADER of term {term}: a majority voted for it")
        if self.role == "leader":
            return Sentence(f"stepped down as leader of term {self.term}: {reason}")
        # Without enough answers, it campaigns again at once.
        return Sentence(
            f"stopped campaigning: {reason}", Weight.DETAIL if reason == "not enough answers" else Weight.KEY
        )


def log_sentences(message: Append | Truncate, log: Mapping[int, Entry]) -> Iterator[str]:
    """Describe each entry that a message to the log store adds, or deletes from `log`."""
    if isinstance(message, Append):
        return (f"appended entry {at} ({by_write(each)})" for at, each in enumerate(message.entries, message.after + 1))
    return (f"DELETED uncommitted entry {at} ({by_write(each)})" for at, each in log.items() if at > message.after)
