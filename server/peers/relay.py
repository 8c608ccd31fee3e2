"""The way around a cut: where one node does not reach another, but a third reaches both, messages go by that one.

Without it, a node that only the leader cannot reach would serve nobody: the others hear the leader, so they elect no
other one. Each node tells the others several times a second whom it hears, and what it was told of that. So who sends
knows whether he is heard, also when a connection stays open and nothing passes.

Between nodes that both name the feature `detours` in their first frames, a frame may begin with one of two bytes, with
which no message begins: `REPORT_PREFIX`, before such a telling, and `RELAY_PREFIX`, before the name of a node and a message for it.
"""

from collections.abc import Iterable, Mapping
from typing import Annotated, Final, TypeAlias

import msgspec

from messages.ids import Instant, NodeId, WireNodeId

RELAY_FEATURE: Final = "detours"

REPORT_PREFIX: Final = b"\x01"
RELAY_PREFIX: Final = b"\x02"
REPORT_INTERVAL_S: Final = 0.1
REPORT_TIMEOUT_S: Final = 0.4
"""Who has told nothing for so long is not heard."""

_Milliseconds: TypeAlias = Annotated[int, msgspec.Meta(ge=-(2**53), le=2**53)]


class ReachabilityReport(msgspec.Struct, frozen=True, kw_only=True):
    """Whom `node` hears, and whom those hear, as they have told it."""

    node: WireNodeId
    hears: dict[WireNodeId, tuple[WireNodeId, ...]]
    unix_ms: _Milliseconds = 0
    """The sender's wall clock; 0 from releases that do not report it."""
    cluster_ms: _Milliseconds = 0
    """The sender's cluster time; 0 if it has none."""


_decode: Final = msgspec.json.Decoder(ReachabilityReport).decode
_encode: Final = msgspec.json.Encoder().encode


def wrap_relayed(node: NodeId, payload: bytes) -> bytes:
    """A message for `node`, as it is given to another one."""
    return RELAY_PREFIX + node.encode("ascii") + payload


def unwrap_relayed(payload: bytes) -> tuple[NodeId, bytes]:
    """For whom a payload is that begins with `RELAY_PREFIX`, and the message."""
    return NodeId(payload[1:5].decode("ascii", "replace")), payload[5:]


class RelayRouter:
    """Knows who hears whom; one thread may use `take`, and one `look`."""

    def __init__(self, me: NodeId, others: Iterable[NodeId]) -> None:
        self._me: Final = me
        self._told: dict[NodeId, tuple[Instant, ReachabilityReport] | None] = dict.fromkeys(others)
        self.by: Mapping[NodeId, NodeId] = {}
        """Who is not reached, and by whom he is."""
        self.silent: frozenset[NodeId] = frozenset()
        """Those of whom nobody hears anything, as far as is known here."""

    def replace(self, others: Iterable[NodeId]) -> None:
        """These are the others from now on."""
        self._told = {node: self._told.get(node) for node in others}

    def take(self, payload: bytes, at: Instant) -> ReachabilityReport | None:
        """Another node has told whom it hears; what nobody could have told is dropped."""
        try:
            sight = _decode(payload[1:])
        except (msgspec.DecodeError, UnicodeDecodeError):
            return None
        if sight.node not in self._told:
            return None
        self._told[NodeId(sight.node)] = at, sight
        return sight

    def look(self, at: Instant, unix_ms: int = 0, cluster_ms: int = 0) -> bytes:
        """Find out who is to be reached by whom, and what to tell the others, which includes this node's clocks."""
        heard = {
            node: told[1] for node, told in self._told.items() if told is not None and at - told[0] <= REPORT_TIMEOUT_S
        }
        hears = {node: sight.hears.get(node, ()) for node, sight in heard.items()} | {self._me: tuple(heard)}
        known = {other: told for sight in heard.values() for other, told in sight.hears.items()} | hears
        self.by = {node: by for node in self._told if (by := self._detour(node, known)) is not None}
        self.silent = frozenset(self._told).difference(heard, *known.values())
        return REPORT_PREFIX + _encode(
            ReachabilityReport(node=self._me, hears=hears, unix_ms=unix_ms, cluster_ms=cluster_ms)
        )

    def _detour(self, node: NodeId, known: Mapping[NodeId, tuple[NodeId, ...]]) -> NodeId | None:
        """Who is to pass on what is for `node`; None when that one is reached, or nobody reaches him.

        Where packets are lost one way, TCP soon carries nothing the other way, either: so nodes that hear each other
        are better than one that only hears.
        """

        def is_heard(one: NodeId, other: NodeId) -> bool:
            return one in known.get(other, ())

        def speak(one: NodeId, other: NodeId) -> bool:
            return is_heard(one, other) and is_heard(other, one)

        if node not in known or speak(self._me, node):
            return None
        by = next((by for by in self._told if speak(self._me, by) and speak(by, node)), None)
        if by is not None or is_heard(self._me, node):
            return by
        return next((by for by in self._told if is_heard(self._me, by) and is_heard(by, node)), None)
