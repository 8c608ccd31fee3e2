"""A whole cluster in virtual time, with clients and faults that a seed chooses."""

from random import Random
from typing import Final

from actors.settings import Settings
from tests.actors.cluster import CheckedCluster, Cluster, Node
from tests.actors.consensus.clients import Clients

FAULTS_S: Final = 30.0
SETTLE_S_MAX: Final = 12.0


def settings(random: Random) -> Settings:
    """Return random settings. Small batches and windows split appends and snapshots; narrow timeouts split votes."""
    return Settings(
        start_wait_ms=0,
        start_wait_per_peer_ms=0,
        election_timeout_min_ms=750,
        election_timeout_max_ms=random.choice([800, 1500]),
        heartbeat_ms=200,
        retransmit_min_ms=40,
        batch_entries=random.choice([1, 2, 128]),
        window=random.choice([1, 16]),
        thrifty=random.choice([0, 1]),
        snapshot_entries=random.choice([1, 7, 40, 1000]),
        snapshot_margin=random.choice([0, 5, 10_000]),
        batch_bytes=random.choice([200, 50_000]),
    )


class RandomRun:
    """One seed's cluster, its clients, and its faults."""

    def __init__(self, seed: int, cluster: type[Cluster] = CheckedCluster) -> None:
        self.random: Final = Random(f"story {seed}")
        size = self.random.choice([3, 5, 5])
        self.cluster: Final = cluster(size, seed, settings(self.random))
        self.clients: Final = Clients(self.cluster, size=6)

    def inject_faults(self) -> None:
        """Inject partitions, one-way links, loss, duplication, delays, slow threads and disks, pauses and a kill."""
        cluster = self.cluster
        cluster.haste = self.random.choice([0.0, 0.001, 0.01])
        cluster.delay_max_s = self.random.choice([0.002, 0.1, 2.0])
        cluster.duplication = self.random.choice([0.0, 0.1, 0.5])
        cluster.run(1.0)
        while cluster.now < FAULTS_S:
            faults = [
                self.partition,
                self.isolate,
                self.isolate,
                self.lose,
                self.pause,
                self.kill,
                self.heal,
                self.heal,
            ]
            self.random.choice(faults)()
            cluster.run(self.random.uniform(0.02, 2.0))

    def partition(self) -> None:
        """Cut the links to a random group, and usually those from it."""
        names = list(self.cluster.nodes)
        group = set(self.random.sample(names, self.random.randrange(1, len(names))))
        both = self.random.random() < 0.7
        links = {(a, b) for a in names for b in names if a not in group and b in group}
        self.cluster.cut = links | {(b, a) for a, b in links if both}

    def isolate(self) -> None:
        """Cut off every node that considers itself the leader."""
        self.cluster.cut = set()
        for node in self.cluster.nodes.values():
            if node.consensus._state.leader == node.name:
                self.cluster.isolate(node)

    def lose(self) -> None:
        """Set a random loss rate."""
        self.cluster.loss = self.random.choice([0.0, 0.1, 0.3, 0.6])

    def pause(self) -> None:
        """Pause a node for a random time."""
        self.random.choice(self._running()).paused_until = self.cluster.now + self.random.uniform(0.05, 3.0)

    def kill(self) -> None:
        """Occasionally kill a node permanently, if a majority remains."""
        dead = sum(node.is_dead for node in self.cluster.nodes.values())
        if 2 * (dead + 1) < len(self.cluster.nodes) and self.random.random() < 0.2:
            self.random.choice(self._running()).is_dead = True

    def heal(self) -> None:
        """Restore all links, and end the loss."""
        self.cluster.cut = set()
        self.cluster.loss = 0.0

    def _running(self) -> list[Node]:
        return [node for node in self.cluster.nodes.values() if not node.is_dead]

    def settle(self) -> None:
        """End the faults, stop the clients, and run until their requests are complete and the cluster has converged."""
        self.heal()
        self.cluster.haste, self.cluster.duplication, self.cluster.delay_max_s = 0.0, 0.0, 0.002
        self.clients.is_stopped = True
        end = self.cluster.now + SETTLE_S_MAX
        while self.cluster.now < end and (self.clients.waiting() or not self.has_converged()):
            self.cluster.run(0.1)

    def has_converged(self) -> bool:
        """Return whether all running nodes follow one leader, and have the same, fully committed log."""
        running = [node.consensus._state for node in self._running()]
        states = {(state.leader, state.log.last_index, state.log.last_term) for state in running}
        return len(states) == 1 and all(
            state.leader and state.log.commit_index == state.log.last_index for state in running
        )

    def check_final_state(self) -> None:
        """Check that every running node has applied the whole committed log, and each write once (Raft §2, §8)."""
        self.cluster.run(1.0)
        assert self.has_converged()
        entries = self.cluster.monitor.entries
        first_writes = {}
        for write in (entry.write for entry in entries if entry.write is not None):
            first_writes.setdefault((write.client, write.MID), write)
        values = {write.key: write.value for write in first_writes.values()}
        for node in self._running():
            assert (node.last_applied, node.state_machine.values) == (len(entries), values)
