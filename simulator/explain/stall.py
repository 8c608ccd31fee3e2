"""The account of a cluster that makes no progress: what its last messages show, and a guess that follows from them."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final, Literal, NamedTuple, TypeAlias

from simulator.explain.formatting import Diagnosis, Step, abridged, hint, listed
from simulator.explain.replication import LOST
from simulator.explain.trace import Trace
from trail.network.events import DatagramSent
from trail.network.fields import (
    Ballot,
    Fields,
    answer_in,
    ballot_in,
    fields_of,
    is_ballot,
    is_rejection,
    is_reply,
    term_in,
)
from util.wording import counted

MESSAGES_MAX: Final = 2_000
"""Maximum number of a stall's last messages that the account covers."""
_QUOTED_MAX: Final = 6
_LEADERS_MAX: Final = 3
"""Number of leaderships in one stall beyond which the leadership counts as unstable."""
_COMMITS: Final = ("commitindex", "leadercommit", "leadercommitindex", "commit")
_LAST_TERMS: Final = ("lastlogterm", "lastterm")
_LAST_INDEXES: Final = ("lastlogindex", "lastindex", "last")

Symptom: TypeAlias = Literal[
    "silence", "no leader", "wrong refusal", "many leaders", "rejections", "no commit", "no reply", "unknown"
]
_GUESSES: Final[dict[Symptom, str]] = {
    "silence": "No timer leads to a message. A follower or a candidate campaigns whenever its election timer expires.",
    "no leader": "Compare each vote request with its replies: the terms, the voter's earlier vote and the two logs.",
    "wrong refusal": "The voter compares the logs wrongly, or still has the vote of an earlier term. The terms of the "
    "last entries decide, and the lengths of the logs only if those are equal.",
    "many leaders": "See which message or timeout ends each term, and whether each winner's log was up to date.",
    "rejections": "The leader and a follower never agree where their logs match. Compare prevLogIndex and prevLogTerm "
    "in the quoted messages with both logs, and see whether nextIndex falls after a rejection.",
    "no commit": "See whether the leader sends its entries, and how it gets from the replies to a new commitIndex.",
    "no reply": "Entries are committed, so see how they are applied, and how the client gets its reply.",
    "unknown": "Follow one request on the page: is its entry sent, acknowledged, committed, applied and answered?",
}


class Stall(NamedTuple):
    """The account of a stall. `steps` quote messages, and `facts` are sentences that are true whatever the bug is."""

    steps: Sequence[Step]
    facts: Sequence[str]
    symptom: Symptom

    @property
    def guess(self) -> str:
        """Where the symptom suggests to look."""
        return _GUESSES[self.symptom]


class _Message(NamedTuple):
    sent: DatagramSent
    fields: Fields
    term: int | None
    ballot: Ballot

    @classmethod
    def of(cls, sent: DatagramSent) -> _Message:
        fields = fields_of(sent.message)
        return cls(sent, fields, term_in(fields), ballot_in(sent.type, fields))

    @property
    def is_from_leader(self) -> bool:
        kind = self.sent.type
        return self.fields.get("leader") == self.sent.src and not (is_ballot(kind) or is_reply(kind, self.fields))

    def number(self, names: Sequence[str]) -> int | None:
        return next((value for name in names if type(value := self.fields.get(name)) is int), None)


def unsettled(trace: Trace) -> Diagnosis:
    """Explain a run that did not settle, from the last fault or successful request on."""
    if trace.read_until is not None:  # the last messages are missing, and the last loaded ones may show no stall
        return Diagnosis(())
    served = [done.at for each in trace.attempts.values() if (done := each.done)]
    since = max((at for at in (*served, *(each.at for each in trace.all_notes)) if at < trace.end), default=trace.began)
    stall = stall_in(trace, since, [each for each in trace.replicas if each not in trace.ends])
    is_waiting = any(not each.answers for each in trace.attempts.values() if each.transmissions[-1].at >= since)
    is_sure = is_waiting or stall.symptom not in {"silence", "no commit", "no reply", "unknown"}
    return Diagnosis(stall.steps, hint(stall.facts, stall.guess if is_sure else ""))


def stall_in(trace: Trace, since: float, group: Collection[str]) -> Stall:
    """Describe the messages within `group` from `since` to the end of the trace."""
    recent = [each for each in trace.datagrams.values() if each.at >= since]
    if len(recent) >= MESSAGES_MAX:
        since = recent[-MESSAGES_MAX].at
        recent = [each for each in recent[-MESSAGES_MAX:] if each.at > since]
    sent = [_Message.of(each) for each in recent]
    arrived = [m for m in sent if m.sent.fate not in LOST and m.sent.src in group and m.sent.dst in group]
    period = f"From {since - trace.zero:.3f} s to {trace.end - trace.zero:.3f} s"
    opening = f"{period}, {listed(sorted(group))} exchanged {counted(len(arrived), 'message')}"
    if not arrived:
        return Stall(
            [Step(since, f"{listed(sorted(group))} exchange no message from here on")], [f"{opening}."], "silence"
        )
    terms = [each.term for each in arrived if each.term is not None]
    facts, symptom = _of_leaders(arrived, max(terms, default=None))
    if symptom == "no leader" and (refusal := _wrong_refusal(sent)):
        facts, symptom = [*facts, refusal], "wrong refusal"
    return Stall(_quoted(arrived), [f"{opening}{_of_terms(terms)}.", *_of_votes(arrived), *facts], symptom)


def _of_terms(terms: Sequence[int]) -> str:
    if not terms:
        return ""
    return f", in term {terms[0]}" if min(terms) == max(terms) else f", in terms {min(terms)} to {max(terms)}"


def _of_votes(arrived: Sequence[_Message]) -> Iterator[str]:
    said = Counter(each.ballot for each in arrived)
    if said["asks"]:
        replies = f", {counted(said['votes'], 'granted vote')} and {counted(said['refuses'], 'refusal')}"
        if any(each.ballot == "votes" and not answer_in(each.sent.type, each.fields) for each in arrived):
            replies = ""
        yield f"Recognized among them: {counted(said['asks'], 'vote request')}{replies}."
    elif count := sum(ballot_in(each.sent.type, each.fields, is_pre_vote=True) == "asks" for each in arrived):
        yield f"Recognized among them: {counted(count, 'pre-vote request')}, but no vote request."


def _of_leaders(arrived: Sequence[_Message], newest: int | None) -> tuple[list[str], Symptom]:
    led = [each for each in arrived if each.is_from_leader]
    if not led:
        return ["None is recognized as a leader's."], "no leader"
    last = max(reversed(led), key=lambda each: each.term or 0)
    name, leaderships = last.sent.src, {(each.sent.src, each.term) for each in led}
    who = f"{name} names itself leader{'' if last.term is None else f' in term {last.term}'}"
    if len(leaderships) > _LEADERS_MAX:
        return [f"They show {len(leaderships)} leaderships; in the last, {who}."], "many leaders"
    if last.term != newest:
        return [f"{who}, and no message of a later term is recognized as a leader's."], "no leader"
    own = [each for each in led if (each.sent.src, each.term) == (name, last.term)]
    replies = [each for each in arrived if each.sent.dst == name and each.sent.at >= own[0].sent.at]
    facts, symptom = _of_replication(own, [each for each in replies if not is_ballot(each.sent.type)])
    return [f"{who}.", *facts], symptom


def _of_replication(own: Sequence[_Message], replies: Sequence[_Message]) -> tuple[list[str], Symptom]:
    """Describe one leadership, from the leader's messages and those that it got."""
    commits = [index for each in own if (index := each.number(_COMMITS)) is not None]
    facts: list[str] = []
    symptom: Symptom = "unknown"
    if commits and min(commits) == max(commits):
        facts, symptom = [f"Its commit index stays at {commits[0]}."], "no commit"
    elif commits:
        facts, symptom = [f"Its commit index goes from {commits[0]} to {commits[-1]}."], "no reply"
    got = f"Apart from elections, it gets {counted(len(replies), 'message')}"
    last = {each.sent.src: each for each in replies}
    if rejecting := sorted(name for name, each in last.items() if _rejects(each)):
        count = counted(sum(map(_rejects, replies)), "rejection")
        return [*facts, f"{got}, with {count}, and the last from {listed(rejecting)} is a rejection."], "rejections"
    if last:
        facts.append(f"{got}, and the last from {listed(sorted(last))} is not recognized as a rejection.")
    else:
        facts.append("Apart from elections, it gets no message.")
    matched = [(name, each.number(["matchindex"])) for name, each in sorted(last.items())]
    if reports := [f"{name} reports a match index of {index}" for name, index in matched if index is not None]:
        facts.append(f"{listed(reports)}.")
    return facts, symptom


def _rejects(message: _Message) -> bool:
    return is_rejection(message.sent.type, message.fields)


def _wrong_refusal(sent: Sequence[_Message]) -> str:
    """Describe a refusal that neither the term, an earlier vote nor the logs explain, or return ''.

    A replica's own vote request shows its last entry, until it sends or gets a message outside an election.
    """
    requests: dict[str, tuple[int, tuple[int, int]]] = {}
    voted: set[tuple[str, int | None]] = set()
    for each in sent:
        src, dst, term = each.sent.src, each.sent.dst, each.term
        last_term, last_index = each.number(_LAST_TERMS), each.number(_LAST_INDEXES)
        if not is_ballot(each.sent.type):
            requests.pop(src, None)
            requests.pop(dst, None)
        elif each.ballot == "asks" and term is not None and last_term is not None and last_index is not None:
            requests[src] = term, (last_term, last_index)
        elif each.ballot == "votes":
            voted.add((src, term))
        elif each.ballot == "refuses" and src in requests and dst in requests and (src, term) not in voted:
            (own_term, own), (asked_term, theirs) = requests[src], requests[dst]
            if own_term < asked_term == term and theirs >= own:
                return (
                    f"{src} refuses {dst} in term {term}, in which it has not voted. By their vote requests, its last "
                    f"entry has term {own[0]} and index {own[1]}, and that of {dst} term {theirs[0]} and index "
                    f"{theirs[1]}."
                )
    return ""


def _quoted(arrived: Sequence[_Message]) -> list[Step]:
    """Quote the last message of each type from each replica."""
    last = sorted({(each.sent.src, each.sent.type): each.sent for each in arrived}.values(), key=lambda each: each.at)
    return [Step(each.at, f"{each.src} to {each.dst}: {abridged(bytes(each.message))}") for each in last[-_QUOTED_MAX:]]
