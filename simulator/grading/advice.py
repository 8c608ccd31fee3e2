"""The choice of a failure's hint. A rule's own advice is given only if the evidence shows no other cause."""

from __future__ import annotations

from typing import Final

from simulator.grading.maelstrom.run import MaelstromRun
from simulator.grading.outcomes import FailureError
from simulator.grading.rules import RULES, Rule
from simulator.grading.run import DirectedRun

_BLOCKING_READ: Final = (
    "The replicas send only right after they have received something, so they probably check their timers only after "
    "a blocking read, such as recvfrom. Then no heartbeat is sent and no election begins while nothing arrives. Wait "
    "with a timeout instead, as with select or settimeout, and check the timers whenever the wait ends."
)
_NO_VALUES: Final = (
    "No message between the replicas has contained the value of any put, so the followers cannot have it. Store the "
    "key and the value in the log entry, send both in AppendEntries, and apply both on every replica."
)
_UNKNOWN_VALUE: Final = (
    "The reply has a value that was never written to this key. Reply with the value of the request's own key, "
    "unchanged, and with the ID of that request."
)
_NO_MESSAGES: Final = (
    "The replicas have sent each other no message, so each has data of its own. Elect a leader, let only the leader "
    "serve requests, and replicate each put to a majority before acknowledging it."
)
_OTHER_REQUEST: Final = "The client got the result of another request. "
_REFUSED_CAS: Final = "Refusing a cas reads the key, so it needs the same care as a get. "
_SPINNING: Final = (
    "A replica kept a CPU busy: look for an endless loop, or for a loop that polls without waiting, which starves the "
    "other replicas. "
)
_TWO_LEADERS: Final = (
    "One term had two leaders, so the mistake is in elections rather than in this rule. Either a replica voted twice, "
    "a candidate miscounted, or a leader adopted a higher term and went on leading. To find out which, run the "
    "rules one-vote, self-vote, keep-vote, duplicate-votes, stale-votes and step-down."
)
_IN_SET_UP: Final = "This happened before the test of this rule began. Look at the rules that come before it."
NO_LEADER: Final = (
    "No replica is elected. Check that a follower campaigns after a new random timeout each time, that a higher term "
    "clears votedFor, and that three votes of five, including the candidate's own, are enough."
)
_MANY_LEADERS: Final = (
    "Leaders are replaced before they commit anything. Send heartbeats several times per election timeout, and restart "
    "the election timer on every AppendEntries of the current term, even one that is rejected."
)
_NO_COMMIT: Final = (
    "There is a leader, but requests do not complete. Follow one on the page: do the followers accept the leader's "
    "AppendEntries, does commitIndex advance, and does the client get a reply when the entry is applied?"
)
_LIVELOCK: Final = (
    "This is a livelock: the replicas reply to each other endlessly. Usually a leader repeats an AppendEntries that "
    "a follower keeps rejecting, because nextIndex does not fall or because the follower has lost acknowledged entries."
)
_MAELSTROM: Final = (
    "A node reads one JSON message per line from stdin, and writes one per line to stdout, flushed at once. It answers "
    "'init' with 'init_ok', every reply has the request's msg_id as 'in_reply_to', and logs go to stderr."
)
_LEADERS_MAX: Final = 3
"""Number of elections during one wait for progress beyond which the leadership counts as unstable."""


def advice_for(failure: FailureError, rule: Rule | None, run: DirectedRun) -> str:
    """Return the hint, or '' if it must be derived from the trail. `rule` is None during a test's set-up."""
    match failure.evidence:
        case _ if failure.advice:
            return failure.advice
        case "wrong reply":
            return _for_wrong_reply(failure, rule, run)
        case "no progress":
            set_up = f" {_IN_SET_UP}" * (rule is None and run.has_had_leader)
            return _SPINNING * failure.is_spinning + _for_stall(failure, rule, run) + set_up
        case "no hello" | "protocol error" if isinstance(run, MaelstromRun):
            return _MAELSTROM
        case _:
            return ""


def _for_wrong_reply(failure: FailureError, rule: Rule | None, run: DirectedRun) -> str:
    if cause := _for_reply_itself(failure, rule, run):
        return cause
    if run.traffic.unelected_leader is not None:
        return RULES["step-down"].advice
    if run.traffic.rival_leaders is not None and (rule is None or not rule.makes_rivals):
        return _TWO_LEADERS
    return _REFUSED_CAS * (failure.cause == "refused cas") + (_IN_SET_UP if rule is None else rule.advice)


def _for_reply_itself(failure: FailureError, rule: Rule | None, run: DirectedRun) -> str:
    """Return the hint for a wrong reply that elections cannot have caused, or ''."""
    if failure.cause == "definite error":
        return RULES["definite-errors"].advice
    if failure.cause == "other request" or (failure.cause == "invented" and rule is RULES["replaced-entry"]):
        return _OTHER_REQUEST + RULES["replaced-entry"].advice
    if not run.traffic.counts:
        return _NO_MESSAGES
    if run.traffic.lacks_values:
        return _NO_VALUES
    return _UNKNOWN_VALUE if failure.cause == "invented" else ""


def _for_stall(failure: FailureError, rule: Rule | None, run: DirectedRun) -> str:
    if run.traffic.is_only_prompted(run.now):
        return _BLOCKING_READ
    if sum(each.at >= failure.since for each in run.cluster.leader_terms) > _LEADERS_MAX:
        return _MANY_LEADERS
    if not failure.has_leader:
        return NO_LEADER
    general = _LIVELOCK if failure.is_livelock else _NO_COMMIT
    if rule is None:
        return general
    return f"{general} {rule.stall_advice or f'The logs may also have diverged in this test. {rule.advice}'}"
