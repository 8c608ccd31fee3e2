"""What a process has around it in virtual time: schedule, disturbances, network, and who watches."""

from __future__ import annotations

from collections.abc import Callable

from actors.settings import Settings
from messages.ids import NodeId
from simulator.run.run import Run
from simulator.virtual.world.disturbances import Disturbances
from simulator.virtual.world.monitor import InvariantMonitor
from simulator.virtual.world.schedule import Schedulable, Schedule


class Environment(Schedule):
    """What processes, their disks and their clients may use of the world that they are in."""

    def __init__(self, run: Run, settings: Settings, draw: Callable[[], float]) -> None:
        super().__init__()
        self.run = run
        self.settings = settings
        self.syncs = run.config.virtual.storage == "synced"
        self.monitor = InvariantMonitor(
            run, [NodeId(name) for name in run.cluster.replicas], open_max=settings.requests_open_max
        )
        self.disturbances = Disturbances(draw)
        self._outbox: list[tuple[Schedulable, bytes]] = []

    def sent(self, node: Schedulable, payload: bytes) -> None:
        """A datagram leaves; the network gets it when its sender has done with its message."""
        self._outbox.append((node, payload))
