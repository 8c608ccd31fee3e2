"""Situations in which the wrong replica, or a second one, must not become leader."""

from collections.abc import Sequence
from typing import Final

from simulator.grading.ballots import collect_replies, learn_election, require_votes, vote_requests
from simulator.grading.director import Director, listed
from simulator.grading.history import Request
from simulator.grading.messages import Message
from simulator.grading.outcomes import NotReachedError, RuledOutError
from simulator.grading.proof import Proof
from simulator.run.notable_events import Entry
from simulator.scenarios.ids import NodeId

COPIES: Final = 3
"""Deliveries of a duplicated message: enough for one peer to look like a majority."""
_REFUSED_CAMPAIGNS: Final = 3
_UNCOMMITTED_PUTS: Final = 6


async def shorter_log(director: Director, leader: NodeId) -> Proof:
    """A follower that lacks a committed entry campaigns."""
    run = director.run
    first, second, lagging, other = director.others(leader)
    director.connect([leader, first, second])
    run.freeze([lagging, other])
    run.narrate(f"{listed([lagging, other])} are cut off")
    put = await director.write(leader)
    await director.await_replication(leader, [first, second])
    run.narrate(f"{lagging}, which never got that entry, is left to campaign among {listed([first, second])}")
    return await refuse(director, lagging, [first, second], put.key)


async def longer_older_log(director: Director, leader: NodeId) -> Proof:
    """A deposed leader campaigns with a log that is longer, but ends in an earlier term."""
    successor, *voters, _ = director.others(leader)
    await append_alone(director, leader, _UNCOMMITTED_PUTS)
    await director.elect(successor, voters)
    director.admit([successor, *voters])
    put = await director.write(successor)
    await director.await_replication(successor, voters)
    director.run.narrate(f"{leader}, which never got that entry, is left to campaign among {listed(voters)}")
    return await refuse(director, leader, voters, put.key, tries=_REFUSED_CAMPAIGNS + 1)


async def shorter_log_unannounced(director: Director, leader: NodeId) -> Proof:
    """A follower campaigns without an entry whose commit the voters have not learned."""
    first, second, lagging, other = director.others(leader)
    director.run.freeze([lagging, other])
    director.run.narrate(f"{leader}, the leader, reaches only {listed([first, second])}")
    put = await director.commit_unannounced(leader, [first, second])
    director.run.narrate(f"{leader} is cut off before it can announce the commit; {lagging} never got it")
    return await refuse(director, lagging, [first, second], put.key)


async def append_alone(director: Director, leader: NodeId, count: int) -> list[Request]:
    """Cut off the leader and send it puts, which are returned. Its messages are held."""
    director.connect(*([leader, other] for other in director.others(leader)), route="hold")
    director.run.narrate(f"{leader}, the leader, is cut off and gets {count} puts that it cannot commit")
    puts = [director.put(leader) for _ in range(count)]
    await director.heartbeats(1.5)
    await director.require_leader(leader, puts[-1])
    return puts


async def refuse(
    director: Director, candidate: NodeId, voters: Sequence[NodeId], key: str, tries: int = _REFUSED_CAMPAIGNS
) -> Proof:
    """Let a candidate with an outdated log campaign. If it loses, elect a voter in the same way, as a control."""
    if await director.campaign(candidate, voters, tries):
        run = director.run
        text = f"{candidate} became leader although it had not received the log entry of the acknowledged put of"
        run.outdated_leader = run.outdated_leader or Entry(at=run.now, text=f"{text} {run.history.label(key)}")
        director.admit([candidate, *voters])
        await director.read([candidate, *voters], [key])
        raise NotReachedError("a candidate with an outdated log was elected, but no wrong reply followed")
    return await director.read_at(voters[0], [voters[1], candidate], [key])


async def two_candidates(director: Director, leader: NodeId) -> Proof:
    """Two candidates of one term ask the same voters."""
    run = director.run
    rivals, voters, requests = await two_rivals(director, leader)
    run.narrate(f"{listed(voters)} get the vote request of {rivals[0]}, and then that of {rivals[1]} twice")
    began = run.now
    replies = await collect_replies(director, requests)
    # A voter that records a refused candidate as its vote grants the repeated request.
    replies += await collect_replies(director, [each for each in requests if each.src == rivals[1]], share=0.2)
    run.release(replies)
    elected = await elected_among(director, rivals, began)
    if rivals[0] not in elected:
        raise NotReachedError("neither of two simultaneous candidates was elected")
    await expose_rivals(director, elected, voters)
    return Proof(f"only {rivals[0]} was elected", replies)


async def duplicated_votes(director: Director, leader: NodeId) -> Proof:
    """Each of two candidates gets one vote, several times."""
    run = director.run
    rivals, voters, requests = await two_rivals(director, leader)
    pairs = set(zip(rivals, voters, strict=True))
    votes = await collect_replies(director, [each for each in requests if (each.src, each.dst) in pairs])
    require_votes(votes, voters)
    for rival, voter in sorted(pairs):
        run.narrate(f"{rival} gets the reply of {voter} {COPIES} times, and no other reply")
    began = run.now
    run.release(votes * COPIES)
    elected = await elected_among(director, rivals, began)
    if len(elected) == 1:
        raise NotReachedError("one candidate was elected without a majority, but no wrong reply followed")
    await expose_rivals(director, elected, voters)
    return Proof("no candidate was elected by copies of one vote", votes)


async def delayed_votes(director: Director, leader: NodeId) -> Proof:
    """The votes for a candidate arrive when it campaigns in a later term."""
    run = director.run
    leader = await learn_election(director, leader)
    (candidate,) = await director.await_candidates(leader, 1)
    voters = director.others(leader, candidate)
    votes = await collect_replies(director, await vote_requests(director, [candidate], voters))
    require_votes(votes, voters)
    run.narrate(f"{candidate} campaigns; the replies of {listed(voters)} are delayed")
    run.freeze([leader])
    if len(director.election_kinds) == 1:
        return await _deliver_to_isolated(director, candidate, voters, votes)
    return await _deliver_to_rival(director, candidate, voters, votes)


async def _deliver_to_isolated(
    director: Director, candidate: NodeId, voters: Sequence[NodeId], votes: Sequence[Message]
) -> Proof:
    """Without pre-vote, the isolated candidate's term overtakes that of the next leader."""
    run = director.run
    director.connect(voters)
    successor = await director.commit(voters)
    put = await director.write(successor)
    await _overtake(director, candidate, voters)
    run.narrate(f"{candidate}, still cut off, has campaigned again, and gets the delayed replies")
    began = run.now
    run.release(votes)
    if await elected_among(director, [candidate], began):
        group = [candidate, *(each for each in voters if each != successor)]
        director.admit(group)
        await director.read(group, [put.key])
        raise NotReachedError("a candidate was elected by delayed votes, but no wrong reply followed")
    return Proof(f"{candidate} was not elected by delayed votes", votes)


async def _overtake(director: Director, candidate: NodeId, majority: Sequence[NodeId]) -> None:
    """Wait until an isolated candidate has campaigned often enough to be in a higher term than the majority."""
    run = director.run
    director.connect(majority, [candidate, majority[0]])
    director.override(lambda message: message.src == candidate, "hold")
    director.override(lambda message: message.dst == candidate, "drop")
    for _ in range(_REFUSED_CAMPAIGNS):
        await run.sleep(director.reply_s)
        run.held.clear()
        if not await director.await_held([candidate], majority[:1], director.campaign_s):
            raise NotReachedError("an isolated candidate did not campaign again")


async def accumulated_votes(director: Director, leader: NodeId) -> Proof:
    """A candidate gets one vote in each of two terms."""
    run = director.run
    leader = await learn_election(director, leader)
    if len(director.election_kinds) > 1:
        raise RuledOutError("a pre-vote keeps a candidate that reaches only one voter in its term")
    (candidate,) = await director.await_candidates(leader, 1)
    early, late, other = director.others(leader, candidate)
    votes = await collect_replies(director, await vote_requests(director, [candidate], [early]))
    require_votes(votes, [early])
    run.narrate(f"{candidate} campaigns, and gets the reply of {early} alone")
    run.release(votes)
    majority = [leader, early, other]
    director.connect(majority)
    run.freeze([late])
    put = await director.write(await director.commit(majority))
    await _overtake(director, candidate, majority)
    run.narrate(f"{candidate} has campaigned again, and reaches only {late}")
    if await director.campaign(candidate, [late], tries=1):
        director.admit([candidate, late, early])
        await director.read([candidate, late, early], [put.key])
        raise NotReachedError("a candidate was elected without a majority, but no wrong reply followed")
    return Proof(f"{candidate} did not add up the votes of two terms", votes)


async def _deliver_to_rival(
    director: Director, candidate: NodeId, voters: Sequence[NodeId], votes: Sequence[Message]
) -> Proof:
    """With pre-vote, a candidate needs a majority to reach the next term, so it gets a rival in that term."""
    run = director.run
    rival, *rest = voters
    await run.sleep(director.timeout_s)  # the candidate may still repeat its vote requests
    run.held.clear()
    if not await director.await_held([candidate, rival], rest, director.campaign_s):
        raise NotReachedError("two replicas without a leader did not both campaign")
    requests = await vote_requests(director, [rival, candidate], rest)
    run.narrate(f"{candidate} and {rival} campaign; {listed(rest)} get only the request of {rival}")
    replies = await collect_replies(director, [each for each in requests if each.src == rival])
    run.narrate(f"{candidate} gets the delayed replies")
    began = run.now
    run.release([*replies, *votes])
    elected = await elected_among(director, [rival, candidate], began)
    if rival not in elected:
        raise NotReachedError("a candidate was not elected by the voters that it asked first")
    await expose_rivals(director, elected, rest)
    return Proof(f"{candidate} was not elected by delayed votes", votes)


async def two_rivals(director: Director, leader: NodeId) -> tuple[list[NodeId], list[NodeId], list[Message]]:
    """Return the first two followers to campaign, the other two, and the undelivered vote requests."""
    leader = await learn_election(director, leader)
    rivals = await director.await_candidates(leader, 2)
    voters = director.others(leader, *rivals)
    requests = await vote_requests(director, rivals, voters)
    director.run.narrate(f"{listed(rivals)} campaign in the same term")
    return rivals, voters, requests


async def elected_among(director: Director, candidates: Sequence[NodeId], since: float) -> list[NodeId]:
    """Give the candidates time to count their votes, and return those that then act as leader."""
    await director.run.until(lambda: all(director.leads(each, since) for each in candidates), director.reply_s)
    elected = [each for each in candidates if director.leads(each, since)]
    if len(elected) == 1:
        director.run.narrate(f"{elected[0]} acts as leader")
    elif elected and director.run.traffic.rival_leaders is None:  # otherwise the report names their term
        director.run.narrate(f"{listed(elected)} both act as leader")
    return elected


async def expose_rivals(director: Director, leaders: Sequence[NodeId], voters: Sequence[NodeId]) -> None:
    """Turn two leaders of one term into a wrong reply: each commits its own entry at the same index."""
    if len(leaders) > 1:
        await write_to_rivals(director, leaders, voters)
        raise NotReachedError("two replicas acted as leader at once, but no wrong reply followed")


async def write_to_rivals(director: Director, leaders: Sequence[NodeId], voters: Sequence[NodeId]) -> Proof:
    """Send a put to each leader, and read it from the other one, and then from the healed cluster."""
    run = director.run
    director.admit(*([leader, voter] for leader in leaders for voter in voters))
    run.narrate(f"{listed(leaders)} can reach {listed(voters)}, and no other replica")
    puts = [director.put(leader) for leader in leaders]
    run.story_keys.extend(put.key for put in puts)
    await run.until(lambda: all(each.reply for each in puts), 2 * director.timeout_s)
    gets = [run.request(other, "get", put.key) for put, other in zip(puts, leaders[::-1], strict=True) if put.is_ok]
    await run.until(lambda: all(each.reply for each in gets), 2 * director.timeout_s)
    await director.heal()
    return await director.read_back(run.names, [put.key for put in puts if put.is_ok])
