"""Inference of the leader from the traffic, because Maelstrom's messages do not name it.

In a settled cluster, the leader sends to every peer again and again, and the peers send to no other node. The kinds of
message that the centre of this star sends are a leader's from then on.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from simulator.scenarios.ids import NOBODY, NodeId

Body: TypeAlias = Mapping[str, object]

_SAMPLE_MAX: Final = 2_000
_RECENT: Final = 32
"""Number of messages from which a leader is guessed: four rounds of heartbeats and replies among five nodes."""
_TAGS: Final = frozenset({"type", "kind", "msgtype", "msg_type", "method", "rpc", "tag"})


def _type(body: Body) -> str:
    return str(body.get("type", "message"))


def _nested_tags(body: Body) -> Iterator[str]:
    for name, value in sorted(body.items()):
        if name.lower() in _TAGS and isinstance(value, str | int):
            yield str(value)
        elif isinstance(value, dict):
            yield from (name, *_nested_tags(value))


_CLASSIFIERS: Final[tuple[Callable[[Body], str], ...]] = (
    _type,
    lambda body: " ".join(_nested_tags(body)),
    lambda body: f"{_type(body)}({', '.join(sorted(body))})",
)
"""Ways to name the kind of a message. The first that tells a leader's messages from its followers' is used."""


class _Sent(NamedTuple):
    src: NodeId
    dst: NodeId
    body: Body


class LeaderInference:
    """Learns the kinds of a leader's messages from a sample of the traffic, and then names each sender's leader."""

    def __init__(self, names: Sequence[NodeId]) -> None:
        self._names: Final = names
        self.kind_of: Callable[[Body], str] = _type
        self._leader_kinds: frozenset[str] = frozenset()
        self._sample: Final[list[_Sent]] = []
        self._counts: Final[Counter[tuple[NodeId, NodeId]]] = Counter()
        self._terms: Final[set[tuple[NodeId, int | None]]] = set()
        self._recent: Final[deque[tuple[NodeId, NodeId]]] = deque(maxlen=_RECENT)
        self._known: Final[dict[NodeId, tuple[NodeId, int | None]]] = {}
        """Each node's leader, and that leader's term if it is recognized."""

    def clear_sample(self) -> None:
        """Begin a new sample."""
        self._sample.clear()
        self._counts.clear()
        self._terms.clear()

    def guess(self) -> NodeId | None:
        """Return the node that has lately sent to each peer more than once; None once `learn` has succeeded."""
        if self._leader_kinds:
            return None
        counts = Counter(self._recent)
        senders = Counter(src for (src, _), count in counts.items() if count > 1)
        return next((name for name, peers in senders.items() if peers == len(self._names) - 1), None)

    def rounds(self, name: NodeId) -> int:
        """Return the number of messages in the sample that a node has sent to each of its peers at least."""
        return min(self._counts[name, other] for other in self._names if other != name)

    def is_centre(self, name: NodeId) -> bool:
        """Return True if every message of the sample is from or to this node."""
        return all(name in link for link in self._counts)

    def keeps_term(self, name: NodeId) -> bool:
        """Return False if a node's term has changed during the sample, as that of a candidate does."""
        return len({term for src, term in self._terms if src == name and term is not None}) <= 1

    def learn(self, leader: NodeId) -> bool:
        """Take the sample to be the traffic of `leader`; return False if its messages look like its followers'."""
        for classify in _CLASSIFIERS:
            receivers: defaultdict[str, set[NodeId]] = defaultdict(set)
            for each in self._sample:
                if each.src == leader:
                    receivers[classify(each.body)].add(each.dst)
            kinds = {kind for kind, names in receivers.items() if len(names) > 1}
            if kinds and kinds.isdisjoint(classify(each.body) for each in self._sample if each.src != leader):
                self.kind_of, self._leader_kinds = classify, frozenset(kinds)
                return True
        return False

    def note_sent(self, src: NodeId, dst: NodeId, body: Body, term: int | None) -> None:
        """Record a message between nodes."""
        if src == dst:
            return
        if not self._leader_kinds:
            self._counts[src, dst] += 1
            self._terms.add((src, term))
            self._recent.append((src, dst))
            if len(self._sample) < _SAMPLE_MAX:
                self._sample.append(_Sent(src, dst, body))
            return
        leader, known_term = self._known.get(src, (NOBODY, None))
        if self.kind_of(body) in self._leader_kinds:
            self._known[src] = src, term
        elif leader == src if known_term is None else term is not None and term > known_term:
            # Where terms are recognized, a leader may also refuse a vote or answer a forwarded request.
            self._known[src] = NOBODY, term

    def note_delivered(self, src: NodeId, dst: NodeId, body: Body, term: int | None) -> None:
        """Record that a node has received a message, which may come from its leader."""
        _, known_term = self._known.get(dst, (NOBODY, None))
        is_stale = term is not None and known_term is not None and term < known_term
        if self.kind_of(body) in self._leader_kinds and not is_stale and src != dst:
            self._known[dst] = src, term

    def leader_of(self, name: NodeId) -> NodeId:
        """Return the node that `name` presumably takes for the leader."""
        return self._known.get(name, (NOBODY, None))[0]
