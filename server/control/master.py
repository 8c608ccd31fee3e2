"""The master actor: runs the `FailoverPolicy`, and tells the gateway which node clients should use."""

from typing import Final, assert_never

from structlog.typing import FilteringBoundLogger

from actors.actor import Actor
from actors.settings import Settings
from messages.address import Address
from messages.kvstore.topology import TopologyChanged
from server.control.host import Host
from server.control.messages import ReachabilityObserved
from server.failover import FailoverPolicy


class NamedMaster(Actor):
    """The actor that owns this node's nomination.

    It needs a thread of its own: a node whose core thread is stuck must withdraw its candidacy.
    """

    def __init__(
        self, *, settings: Settings, audit: FilteringBoundLogger, host: Host, gateway: Address[TopologyChanged]
    ) -> None:
        super().__init__()
        self._audit: Final = audit
        self._host: Final = host
        self._gateway: Final = gateway
        self._policy: Final = FailoverPolicy(settings.wait_scale)

    def on_receive(self, message: ReachabilityObserved) -> None:
        """Take an observation of the peers."""
        match message:
            case ReachabilityObserved():
                self._observe(message)
            case _:
                assert_never(message)

    def _observe(self, message: ReachabilityObserved) -> None:
        policy, selection = self._policy, self._policy.selection
        before = selection.nomination
        if message.is_stopping:
            policy.stop()
        if (changed := policy.observe(message.seen, message.at, closes_all=message.closes_all)) is not None:
            self._gateway.tell(changed)
        nomination = selection.nomination
        if nomination is not None and nomination != before:
            self._audit.info("master.named", master=nomination.node, epoch=nomination.epoch)
        is_waiting = policy.is_waiting or nomination != before
        self._host.nominate(nomination, is_candidate=selection.is_candidate, is_waiting=is_waiting)
