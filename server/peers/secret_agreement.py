"""The agreement on a secret in a cluster that was formed without one, before its leader makes links need it.

Each member creates a secret, offers it to the others again and again, and adopts any lower one. It offers only what it
has saved, so once all offer the same, each will have it after a restart.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Annotated, Final

import msgspec

from messages.ids import NodeId, WireNodeId
from messages.members import version_of
from messages.versions import PROVEN_LINKS
from protocol.net.hello import PeerInfo
from server.peers.cluster_secret import new_secret
from server.peers.member_registry import MemberRegistry
from util.typed_json import decode_json

OFFER_PREFIX: Final = b"\x04"
"""The first byte of a frame with an offer. No message begins with it, nor any other kind of frame."""


class _Offer(msgspec.Struct, frozen=True):
    node: WireNodeId
    process: str
    secret: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{64}$")]


class SecretAgreement:
    """One node's part in the agreement; thread-safe. `met` returns the handshake information of the connected nodes."""

    def __init__(self, registry: MemberRegistry, me: PeerInfo, met: Callable[[], Mapping[NodeId, PeerInfo]]) -> None:
        self._registry: Final = registry
        self._me: Final = me
        self._met: Final = met
        self._offers: Mapping[NodeId, _Offer] = {}
        """The latest offer of each member. The mapping is replaced rather than changed."""

    def receive(self, payload: bytes) -> None:
        """Keep a member's offer, unless it is malformed."""
        with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            offer = decode_json(payload[1:], _Offer)
            if offer.node in self._registry.identity.members:
                self._offers = {**self._offers, offer.node: offer}

    def offer(self, send: Callable[[NodeId, bytes], None]) -> None:
        """Adopt the lowest known secret, and offer it to the other members. It may wait for the disk."""
        identity = self._registry.identity
        if version_of(identity.last_configuration) >= PROVEN_LINKS:
            return
        lowest = min((identity.secret or new_secret(), *(each.secret for each in self._offers.values())))
        if lowest != identity.secret and not self._registry.replace_secret(lowest):
            return
        payload = OFFER_PREFIX + msgspec.json.encode(_Offer(identity.node, self._me.process, lowest))
        for node in self._met():
            if node in identity.peers:
                send(node, payload)

    def lacking(self, met: Mapping[NodeId, PeerInfo]) -> tuple[NodeId, ...]:
        """Return the nodes among `met` that are not known to have saved this node's secret, while that is in doubt."""
        identity, offers = self._registry.identity, self._offers
        if version_of(identity.last_configuration) >= PROVEN_LINKS:
            return ()
        if not identity.secret:
            return tuple(met)
        peers = (node for node in met if node != identity.node)
        return tuple(node for node in peers if offers.get(node) != _Offer(node, met[node].process, identity.secret))
