"""The recognition of acknowledgements among a follower's messages, so that no rule passes without testing one."""

import math
from collections.abc import Iterable

from simulator.grading.ballots import is_campaign
from simulator.grading.director import Director
from simulator.grading.history import Request
from simulator.grading.messages import Message
from simulator.grading.outcomes import NotReachedError


def acknowledgements(director: Director, messages: Iterable[Message]) -> list[Message]:
    """Return the messages to a leader that can acknowledge one of its own: no vote request, and of no later term.

    If terms are not recognized, a campaign may have raised the sender's term, so nothing counts after one.
    """
    found, campaigning = [], set[str]()
    for each in messages:
        term = director.run.traffic.term_of_leader.get(each.dst)
        if director.is_from_leader(each):
            continue
        if is_campaign(director, each):
            campaigning.add(each.src)
        elif each.src not in campaigning if each.term is None or term is None else each.term <= term:
            found.append(each)
    return found


def require_acknowledgements(director: Director, messages: Iterable[Message], put: Request, followers: int = 1) -> None:
    """Check that the messages include the acknowledgements of this many followers, sent after they got a put."""
    run, got_at = director.run, dict[str, float]()
    for each in reversed(run.transcript.recent):
        if each.at < put.sent_at:
            break
        if each.src == put.replica and (each.carries(put.value) or not run.traffic.shows_values):
            got_at[each.dst] = min(each.delivered_at, got_at.get(each.dst, math.inf))
    default = math.inf if run.transcript.covers(put.sent_at) else put.sent_at
    senders = {each.src for each in acknowledgements(director, messages) if each.at >= got_at.get(each.src, default)}
    if len(senders) < followers:
        raise NotReachedError("a follower did not acknowledge an entry of the leader")
