"""The campaigns of a run, as the requests for votes and their replies show them."""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final

from messages.ids import Term
from messages.wire import Outbound, RequestVote, VoteReply
from simulator.scenarios.ids import NodeId


@dataclass(slots=True)
class _Campaign:
    began_at: float
    asked: set[str] = field(default_factory=set)
    replied: set[str] = field(default_factory=set)


class Campaigns:
    """Records whom each candidate has asked in each term, and who has replied."""

    def __init__(self) -> None:
        self._campaigns: Final[dict[tuple[Term, str], _Campaign]] = {}

    def note(self, message: Outbound, now: float) -> None:
        """Note a message that one replica sends to another."""
        if isinstance(message, RequestVote):
            self._campaigns.setdefault((message.term, message.src), _Campaign(now)).asked.add(message.dst)
        elif isinstance(message, VoteReply) and (campaign := self._campaigns.get((message.term, message.dst))):
            campaign.replied.add(message.src)

    def retried_terms(self, since: float, reachable: Mapping[NodeId, Collection[NodeId]]) -> int:
        """Count the terms with a campaign since that time in which a voter was silent, or the vote was split.

        A voter is also silent if its reply cannot reach the candidate.
        """
        candidates = Counter(term for term, _ in self._campaigns)
        terms = set()
        for (term, candidate), campaign in self._campaigns.items():
            heard = campaign.replied.intersection(reachable.get(NodeId(candidate), ()))
            if campaign.began_at >= since and (campaign.asked - heard or candidates[term] > 1):
                terms.add(term)
        return len(terms)
