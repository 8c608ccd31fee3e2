"""The wiring of a node that serves clients of the Redis protocol: store and gateway on the log of a replica."""

from typing import Final

from actors.runtime import Runtime
from actors.wiring import Addresses, Replica
from kvstore.gateway.actor import Gateway
from kvstore.gateway.ports import Connections
from kvstore.session.node_port import NodePort
from kvstore.store.actor import Store
from messages.address import Address, Forward
from messages.gateway import GatewayMessage
from messages.store import StoreMessage
from messages.timer import Rang


class ServingActors:
    """Builds both where `wire` has its place for an application.

    `process` names this process among all that ever run as this replica; records take `memory_max` bytes at most.
    `store` and `gateway` are there for who watches them, on the core's thread.
    """

    store: Store
    gateway: Gateway
    to_store: Address[StoreMessage]
    to_gateway: Address[GatewayMessage]

    def __init__(
        self,
        *,
        process: str,
        connections: Connections,
        node: NodePort,
        password: bytes | None = None,
        memory_max: int | None = None,
    ) -> None:
        self._process: Final = process
        self._connections: Final = connections
        self._node: Final = node
        self._password: Final = password
        self._memory_max: Final = memory_max

    def __call__(self, runtime: Runtime, replica: Replica, to: Addresses) -> None:
        """Build them, and let the others know where they are."""
        self._spawn_store(runtime, replica, to)
        self._spawn_gateway(runtime, replica, to)
        self.to_store, self.to_gateway = to.store, to.gateway

    def _spawn_store(self, runtime: Runtime, replica: Replica, to: Addresses) -> None:
        timer = Forward[Rang]()

        def build() -> Store:
            """Keep it, for who watches."""
            self.store = Store(
                me=replica.me,
                process=self._process,
                settings=replica.settings,
                audit=replica.audit.bind(actor="store"),
                datagrams=replica.datagrams,
                consensus=to.consensus,
                log_store=to.log_store,
                gateway=to.gateway,
                timer=runtime.timer(timer),
                memory_max=self._memory_max,
            )
            return self.store

        store = runtime.spawn_beside("store", build)
        timer.bind(store)
        to.store.bind(store)

    def _spawn_gateway(self, runtime: Runtime, replica: Replica, to: Addresses) -> None:
        timer = Forward[Rang]()

        def build() -> Gateway:
            """Likewise."""
            self.gateway = Gateway(
                me=replica.me,
                process=self._process,
                audit=replica.audit.bind(actor="gateway"),
                datagrams=replica.datagrams,
                store=to.store,
                connections=self._connections,
                timer=runtime.timer(timer),
                node=self._node,
                password=self._password,
            )
            return self.gateway

        gateway = runtime.spawn_beside("gateway", build)
        timer.bind(gateway)
        to.gateway.bind(gateway)
