"""Elections in lockstep: all messages are held, and each round of requests and replies is delivered by the test."""

from collections.abc import Collection, Iterable, Sequence
from itertools import takewhile
from typing import Final

from simulator.grading.director import Director
from simulator.grading.messages import Message
from simulator.grading.outcomes import NotReachedError
from simulator.scenarios.ids import NodeId

_ROUNDS_MAX: Final = 2
"""Maximum rounds of an election: a pre-vote and a vote."""
_SAME_SIZE_BYTES: Final = 4
"""Maximum difference in size between two copies of one request, which may contain a counter or be compressed."""


async def learn_election(director: Director, leader: NodeId) -> NodeId:
    """Learn whether elections begin with a pre-vote and whether voters are sticky; return the next leader."""
    while not director.election_kinds:
        try:
            director.election_kinds = await _play_election(director, leader)
        except NotReachedError:
            director.is_sticky = not director.is_sticky
            if not director.is_sticky:
                raise
        leader = await director.heal()
        await director.await_replication(leader, director.others(leader))
    director.run.end_set_up()
    return leader


async def _play_election(director: Director, leader: NodeId) -> tuple[str, ...]:
    """Let one candidate win, and return the type of its requests in each round."""
    run, since = director.run, director.run.now
    (candidate,) = await director.await_candidates(leader, 1)
    voters, began = director.others(leader, candidate), run.now
    rounds: list[Message] = []
    while not director.leads(candidate, began):
        if len(rounds) == _ROUNDS_MAX or not await director.await_held([candidate], voters, director.reply_s):
            if rounds and not director.is_sticky and _is_only_candidate(director, candidate, since):
                director.has_seen_sticky_voters = True
            raise NotReachedError("the first follower to campaign was not elected")
        requests = one_per_link(reversed(run.take([candidate], voters)))
        if rounds and requests[0].differs_only_in_term(rounds[0]):  # a second campaign, not the vote after a pre-vote
            raise NotReachedError("the first follower to campaign was not elected")
        rounds.append(requests[0])
        replies = await collect_replies(director, requests)
        run.take([candidate], voters)
        run.release(replies)
        await run.until(lambda: director.leads(candidate, began), director.reply_s / 2)
    return tuple(each.kind for each in rounds)


def _is_only_candidate(director: Director, candidate: NodeId, since: float) -> bool:
    """Return False if another replica was the first to send a new term, which would explain a lost election."""
    return all(each.sender == candidate for each in director.run.transcript.term_starts if each.at >= since)


async def vote_requests(director: Director, candidates: Sequence[NodeId], voters: Collection[NodeId]) -> list[Message]:
    """Let campaigning replicas pass their pre-vote, if there is one; return their vote requests, undelivered."""
    run, kinds = director.run, director.election_kinds
    if not await director.await_held(candidates, voters, director.reply_s):
        raise NotReachedError("a candidate did not ask every voter")
    if len(kinds) > 1:
        replies = await collect_replies(director, one_per_link(reversed(run.take(candidates, voters))))
        run.held.clear()
        run.release(replies)
        director.override(lambda message: message.src in candidates and message.kind != kinds[-1], "drop")
        if not await director.await_held(candidates, voters, director.reply_s):
            director.election_kinds = ()  # a second campaign may have been mistaken for the round after a pre-vote
            raise NotReachedError("a candidate did not pass its pre-vote")
        director.connect([*candidates, *voters], route="hold")
    requests = one_per_link(run.take(candidates, voters))
    if any(run.now - each.at > 1.5 * director.reply_s for each in requests):
        raise NotReachedError("one candidate's term had probably ended when the other began to campaign")
    require_same_term(requests)
    return sorted(requests, key=lambda each: candidates.index(each.src))


def require_same_term(requests: Iterable[Message]) -> None:
    """Check that vote requests are of one term, as far as their terms can be recognized."""
    if len({each.term for each in requests} - {None}) > 1:
        raise NotReachedError("two candidates did not campaign in the same term")


async def collect_replies(director: Director, requests: Sequence[Message], share: float = 0.5) -> list[Message]:
    """Deliver requests and return the replies, undelivered.

    A voter that refuses may stay silent, so the wait ends after `share` of the usual time for a reply.
    """
    run = director.run
    links = {(each.dst, each.src) for each in requests}
    voters = {src for src, _ in links}
    if len(director.election_kinds) == 1 and any(each.src in voters for each in run.held):
        raise NotReachedError("a voter began its own campaign before the vote request arrived")
    run.take(voters, run.names)
    run.release(requests)

    def replies() -> list[Message]:
        # A voter's own campaign is recognized by a copy that goes to a replica that has sent it no request.
        unasked = [each for each in run.held if each.src in voters and (each.src, each.dst) not in links]
        asked = [each for each in run.held if (each.src, each.dst) in links]
        return [each for each in asked if not any(_is_copy(each, other) for other in unasked)]

    await run.until(lambda: links <= {(each.src, each.dst) for each in replies()}, share * director.reply_s)
    found = replies()
    run.take(voters, run.names)
    return found


def require_votes(replies: Iterable[Message], voters: Collection[NodeId]) -> None:
    """Check that each voter has sent a reply that is not recognized as a refusal."""
    if not set(voters) <= {each.src for each in replies if each.ballot != "refuses"}:
        raise NotReachedError("a voter did not grant its vote")


def is_campaign(director: Director, message: Message) -> bool:
    """Return True if a message that is not a leader's went to most peers at once, as only a vote request does."""
    recent = takewhile(lambda each: each.at > message.at - director.reply_s, reversed(director.run.transcript.recent))
    near = (each for each in recent if each.at < message.at + director.reply_s and _is_copy(message, each))
    return len({each.dst for each in near if not director.is_from_leader(each)}) >= director.run.cluster.majority


def _is_copy(one: Message, other: Message) -> bool:
    is_alike = one.kind == other.kind and abs(len(one.payload) - len(other.payload)) <= _SAME_SIZE_BYTES
    return one.src == other.src and is_alike


def one_per_link(messages: Iterable[Message]) -> list[Message]:
    """Return the first message on each link."""
    first: dict[tuple[NodeId, NodeId], Message] = {}
    for each in messages:
        first.setdefault((each.src, each.dst), each)
    return list(first.values())
