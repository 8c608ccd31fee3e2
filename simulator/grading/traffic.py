"""Observations about a replica's design, derived from its messages to peers without knowing their format."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final, TypeAlias

from simulator.grading.messages import Message
from simulator.run.notable_events import Entry
from simulator.scenarios.ids import NodeId

_QUIET_S: Final = 0.2
"""Seconds without a message between replicas after which the next one begins a burst."""
_PROMPT_S: Final = 0.15
"""A burst is prompted if its sender has received something this recently."""
_SILENCE_S: Final = 3.0
_UNPROMPTED_SHARE: Final = 0.1
"""Share of the bursts that may look unprompted because a process waited for a CPU."""

Counts: TypeAlias = Counter[tuple[NodeId, NodeId, str]]
"""Numbers of messages by sender, receiver and type."""


def busiest_link(counts: Counts) -> str:
    """Describe the most frequent message."""
    (src, dst, kind), count = counts.most_common(1)[0]
    return f"{src} sent {kind!r} to {dst} {count:,} times"


class Traffic:
    """Statistics and anomalies of one run's messages between replicas."""

    def __init__(self, marker: str) -> None:
        """`marker` is the text that all values contain."""
        self._marker: Final = marker
        self.counts: Final[Counts] = Counter()
        self.shows_values = False
        """True once a written value has been recognized in a message."""
        self.leader_kinds: frozenset[str] = frozenset()
        """The message types that a leader sends, once they are known."""
        self.rival_leaders: Entry | None = None
        """The first time that two replicas acted as leader of one term, as far as terms are recognized."""
        self.unelected_leader: Entry | None = None
        """The first time that a leader continued to lead in a higher term without a campaign."""
        self.led_at: Final[dict[NodeId, float]] = {}
        """The last time that each replica acted as leader."""
        self._leader_of_term: Final[dict[int, NodeId]] = {}
        self.term_of_leader: Final[dict[NodeId, int]] = {}
        """The last term in which each replica acted as leader, as far as terms are recognized."""
        self._asked: Final[defaultdict[NodeId, set[NodeId]]] = defaultdict(set)
        """The peers that each replica has sent anything to since it last acted as leader."""
        self._is_readable = False
        self._received_at: Final[dict[NodeId, float]] = {}
        self._sent_at = 0.0
        self._silence_s = 0.0
        self._bursts = 0
        self._unprompted = 0

    @property
    def lacks_values(self) -> bool:
        """True if no message has had a value, although their format would show one."""
        return self._is_readable and not self.shows_values

    def is_from_leader(self, message: Message) -> bool:
        """Return True if the sender acts as leader. The type counts too, as a deposed leader may still name itself."""
        return message.leader == message.src and (not self.leader_kinds or message.kind in self.leader_kinds)

    def inspect(self, messages: Sequence[Message], key: str) -> None:
        """Examine the messages that a leader sent while it committed a put of `key`."""
        self.shows_values = self.shows_values or any(each.carries(self._marker) for each in messages)
        self._is_readable = any(each.carries(key) for each in messages) or not any(each.is_opaque for each in messages)

    def note_started(self, now: float, name: NodeId) -> None:
        """Record a replica's hello. The time that it took to start is not a silence."""
        self._received_at[name] = self._sent_at = now

    def note_received(self, now: float, name: NodeId) -> None:
        """Record that a replica has received a request or a message."""
        self._received_at[name] = now

    def note_sent(self, message: Message) -> None:
        """Record a message between replicas."""
        quiet_s, self._sent_at = message.at - self._sent_at, message.at
        if self.is_from_leader(message):  # a follower's message may be a forwarded request
            self.led_at[message.src] = message.at
            self.shows_values = self.shows_values or self._marker.encode() in message.payload
            if self.leader_kinds and message.term is not None:
                self._note_leader(message, message.term)
        else:
            self._asked[message.src].add(message.dst)
        if quiet_s > _QUIET_S:
            self._silence_s = max(self._silence_s, quiet_s)
            self._bursts += 1
            self._unprompted += message.at - self._received_at.get(message.src, 0.0) > _PROMPT_S

    def _note_leader(self, message: Message, term: int) -> None:
        name, asked = message.src, self._asked.pop(message.src, set())
        other, before = self._leader_of_term.setdefault(term, name), self.term_of_leader.get(name, term)
        self.term_of_leader[name] = term
        if self.rival_leaders is None and other != name:
            text = f"{min(name, other)} and {max(name, other)} both act as leader: term {term} has more than one leader"
            self.rival_leaders = Entry(at=message.at, text=text)
        if self.unelected_leader is None and term > before and len(asked) <= 1:
            text = f"{name}, the leader of term {before}, acts as leader of term {term} without a campaign"
            self.unelected_leader = Entry(at=message.at, text=text)

    def is_only_prompted(self, now: float) -> bool:
        """Return True if all traffic has paused for seconds, and bursts nearly always follow a received message."""
        was_silent = max(self._silence_s, now - self._sent_at) > _SILENCE_S
        return was_silent and self._bursts > 0 and self._unprompted <= _UNPROMPTED_SHARE * self._bursts
