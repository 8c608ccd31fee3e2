"""Running clients, while the nodes of their cluster come back one by one as separate copies of it.

All clients that switch must choose the same copy. Once the other copies are stopped, all clients must use that one.
"""

from random import Random
from unittest.mock import patch

from client_failover.nodes import NodeList
from kvstore.connections.node_port import StubNode
from tests.conversations.proxy import ProxyClient, StageProxy
from tests.conversations.stage import OWN_CLUSTER, AsyncClient, ConversationStage
from tests.conversations.tasks import Result


class _Stage(ConversationStage):
    def _cluster_of(self, name: str) -> str:
        return OWN_CLUSTER if self._members[name] else name * 8


class _Process:
    """An application that uses `connect`, or a proxy of its own."""

    def __init__(self, stage: _Stage, rng: Random) -> None:
        self._stage = stage
        self.nodes = NodeList((name, 7001) for name in rng.sample(sorted(stage.cluster.nodes), rng.randint(1, 3)))
        self._proxy = StageProxy(stage, self.nodes, 5.0) if rng.random() < 0.4 else None

    def send(self):
        """Send a write on a new connection, and return that."""
        client = ProxyClient(self._proxy) if self._proxy else AsyncClient(self._stage, self.nodes)
        client.submit(["INCR", "n"])
        return client

    def is_served(self) -> bool:
        client = self.send()
        self._stage.run_until(lambda: client.frames, 40)
        return client.frames[0][:1] == b":"


def _play(seed: int, result: Result) -> str:
    rng, stage = Random(f"restores/{seed}"), _Stage(seed, size=3)
    cluster, processes = stage.cluster, [_Process(stage, rng) for _ in range(3)]
    if not all(each.is_served() for each in processes):
        return "a client is not served before the restore"
    for name in cluster.nodes:
        stage.kill(name)
    copies = rng.sample(sorted(cluster.nodes), rng.randint(1, 3))
    steps = [*copies, *(rng.choice(processes) for _ in range(4))]
    for step in rng.sample(steps, len(steps)):
        if isinstance(step, str):
            stage.start_another_cluster(step)
        else:
            step.send()
        result.story.append(f"{cluster.now:7.3f} {f'start {step}' if step in copies else processes.index(step)}")
        cluster.run(rng.choice((0, 0.002, 0.05, 0.3)))
    for each in processes:
        each.send()
    cluster.run(0.5)
    chosen = {each.nodes.cluster.id for each in processes} - {OWN_CLUSTER}
    if len(chosen) > 1:
        return f"the clients have split between {sorted(chosen)}"
    result.counts["restores: clients that refused"] += sum(each.nodes.cluster.id == OWN_CLUSTER for each in processes)
    kept = chosen.pop()[:4] if chosen else copies[0]
    for name in copies:
        if name != kept:
            stage.kill(name)
    if not all((each.is_served() or each.is_served()) and each.nodes.cluster.id == kept * 8 for each in processes):
        return "a client does not use the only copy that is left"
    return ""


def play(seed: int) -> Result:
    """Play one seed."""
    result = Result()
    with patch.object(StubNode, "ancestors", lambda _: [OWN_CLUSTER]):
        result.finding = _play(seed, result)
    return result
