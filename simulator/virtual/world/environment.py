"""The environment of a simulated process: scheduler, machine faults, outgoing network and invariant monitor."""

import math
from collections.abc import Callable

from actors.settings import Settings
from messages.ids import NodeId
from simulator.run.run import Run
from simulator.virtual.world.disturbances import Disturbances
from simulator.virtual.world.monitor import InvariantMonitor
from simulator.virtual.world.schedule import Schedulable, Schedule


class Environment(Schedule):
    """The part of the world that processes, disks and clients may use; the base class of `World`."""

    def __init__(self, run: Run, settings: Settings, draw: Callable[[], float]) -> None:
        super().__init__()
        self.run = run
        self.settings = settings
        short_ms = math.ceil(settings.election_timeout_min_ms * 3 / 10)
        self.shortest = settings.with_election_timeout(short_ms) if run.config.virtual.short_timeouts else settings
        """The settings of the replicas with the shortest election timeout."""
        self.syncs = run.config.virtual.storage == "synced"
        self.monitor = InvariantMonitor(
            run, [NodeId(name) for name in run.cluster.replicas], open_max=settings.requests_open_max
        )
        self.disturbances = Disturbances(draw)
        self.works_until = 0.0
        """The time until which some node is busy with a command, in seconds of the run; 0 if commands take no time."""
        self.short_scripts: list[tuple[float, float]] = []
        """For each script that was too short to be postponed, the time at which its batch began, and its own end."""
        self.first_scripts: dict[tuple[str, ...], float] = {}
        """By its keys, the time at which the batch of a script's first call began."""
        self._outbox: list[tuple[Schedulable, bytes]] = []

    def sent(self, node: Schedulable, payload: bytes) -> None:
        """Queue an outgoing datagram; the network gets it once the sender has finished handling its current message."""
        self._outbox.append((node, payload))

    def flush(self) -> None:
        """Hand the queued outgoing datagrams to the network."""
        raise NotImplementedError
