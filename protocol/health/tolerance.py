"""The loss of a quorum, and the failure tolerance of a cluster in which some links do not work."""

import math
from collections.abc import Collection, Set
from functools import lru_cache
from itertools import combinations
from typing import Final, TypeAlias

from messages.ids import NodeId
from messages.members import Configuration, is_removed

Pair: TypeAlias = tuple[str, str]
"""The two ends of a link, in ascending order."""

CASES_MAX: Final = 500
"""Maximum number of sets of failed nodes that are examined for one size. Beyond it, the result is a lower bound."""


def majority(voters: int) -> int:
    """Return the size of a quorum, as `actors.consensus.paper.quorum` does for a node."""
    return voters // 2 + 1


def pair_of(one: str, other: str) -> Pair:
    """Return the link between two nodes."""
    return (one, other) if one < other else (other, one)


def lost_quorum(configuration: Configuration, me: NodeId, unreachable: Collection[NodeId]) -> str:
    """Describe the loss of quorum as a sentence fragment; empty if the node `me` can reach a majority of the voters.

    The text has no comma, because redis-py parses INFO values with commas as lists.
    """
    voters = [each.node for each in configuration.members if each.standing == "voter"]
    silent = sorted(set(voters).intersection(unreachable))
    if len(voters) - len(silent) >= majority(len(voters)):
        return ""
    if is_removed(configuration, me):
        return f"node {me} is being removed"  # its peers disconnect once they have committed that
    return f"no quorum ({majority(len(voters))} of {len(voters)} voters needed): cannot reach {' and '.join(silent)}"


@lru_cache(maxsize=4)
def failure_tolerance(
    needed: int, voters: frozenset[str], running: frozenset[str], broken: frozenset[Pair], slow: frozenset[Pair]
) -> int:
    """Return the largest N such that, after any N of the `running` nodes fail, `needed` of `voters` reach each other.

    Any running node relays around a `broken` link, also a learner, but only over one hop. Nothing is relayed around a
    `slow` link. One voter that reaches a majority is not enough: another may have a longer log and refuse its vote.
    """
    spare = max(0, len(voters) - needed)
    if not broken and not slow:
        return spare
    unusable = broken | slow
    near = {one: {other for other in running if pair_of(one, other) not in unusable} for one in running}
    routes = {pair: near[pair[0]] & near[pair[1]] for pair in broken if voters.issuperset(pair)}
    routes |= {pair: set() for pair in slow if voters.issuperset(pair)}
    for count in range(1, spare + 1):
        if math.comb(len(running), count) > CASES_MAX:
            return max(count - 1, _largest_group(voters, set(routes)) - needed)
        for failed in map(frozenset, combinations(running, count)):
            apart = {pair for pair, relays in routes.items() if relays <= failed and failed.isdisjoint(pair)}
            if _largest_group(voters - failed, apart) < needed:
                return count - 1
    return spare


def _largest_group(voters: Set[str], apart: Set[Pair]) -> int:
    """Return a lower bound on the number of voters of which no two are `apart`, by leaving out the worst connected."""
    count = len(voters)
    while apart:
        ends = sorted(node for pair in apart for node in pair)
        worst = max(ends, key=ends.count)
        count, apart = count - 1, {pair for pair in apart if worst not in pair}
    return count
