"""A command that needs a newer data version becomes available, under load, once all nodes support it."""

import pytest

from kvstore.commands import table
from kvstore.execution.notifications import NO_EVENTS
from kvstore.execution.spec import Command
from messages.kvstore.gateway import Received
from messages.members import PeerVersions, Upgrade, version_of
from messages.versions import AUTOMATIC_MAX, FIRST, NEWEST
from server.net.resp_connection import encode_commands
from tests.kvstore.random_clients import check_history, run_clients
from tests.kvstore.resp.decoding import decode_all
from tests.kvstore.stage import Stage
from tests.sizes import sized

NEWSET = Command(
    "newset",
    3,
    "write",
    "7.2.4",
    "Set a key, in a way of today",
    run=table.COMMANDS["set"].run,
    needs=AUTOMATIC_MAX,
    events=NO_EVENTS,
)


@pytest.fixture(autouse=True)
def _newset(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(table.COMMANDS, "newset", NEWSET)


class Mixed(Stage):
    """Nodes that report the data version they support to each other; `knows` has it for each node."""

    def __init__(self, seed: int) -> None:
        self.knows = {}
        super().__init__(seed, version=FIRST)
        self.knows = dict.fromkeys(self.cluster.nodes, NEWEST)
        self._tell()

    def _tell(self) -> None:
        for node in self.cluster.nodes.values():
            if not node.is_dead:
                node.consensus.on_receive(PeerVersions(versions=tuple(self.knows.items()), at=node.now()))
        self.cluster.at(self.cluster.now + 1, self._tell)


class SequentialClient:
    """A client that sends one request at a time, and records the replies."""

    latest = 0.0

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self.node = None
        self.heard = []

    def ask(self, *words: str) -> None:
        name = self._stage.random.choice(sorted(self._stage.cluster.nodes))
        connection = self._stage.connect(self, name)
        data = encode_commands([words], "utf-8")
        self._stage.tell(name, Received(connection=connection, data=data))

    def hears(self, _connection: int, data: bytes) -> None:
        self.heard.append(str(decode_all(data)[0]))


@pytest.mark.parametrize("seed", range(sized(4)))
def test_new_command_is_refused_while_a_node_is_older_and_then_raises_the_data_version_first(seed: int) -> None:
    stage = Mixed(seed)
    asking, old, seen = SequentialClient(stage), [], []

    def versions() -> set[int]:
        return {version_of(node.consensus._core.configuration) for node in stage.cluster.nodes.values()}

    def begin() -> None:
        """A follower is the older one: a leader could not even read the command."""
        old.append(next(name for name, node in stage.cluster.nodes.items() if node is not stage.leader()))
        stage.knows[old[0]] = FIRST

    stage.cluster.at(3.0, begin)
    stage.cluster.at(5.0, lambda: asking.ask("NEWSET", "key", "early"))
    stage.cluster.at(6.0, lambda: seen.append(versions()))
    stage.cluster.at(6.0, lambda: stage.knows.update({old[0]: NEWEST}))
    stage.cluster.at(8.0, lambda: asking.ask("NEWSET", "key", "late"))
    stage.cluster.at(9.0, lambda: asking.ask("GET", "key"))
    check_history(stage, *run_clients(stage))
    refusal, *others = asking.heard
    assert refusal.startswith(
        f"ERR 'newset' is too new for a node of this cluster: node {old[0]} at {old[0]}:7001 knows"
    )
    assert (others, seen, versions()) == (["OK", "late"], [{FIRST}], {AUTOMATIC_MAX})


def test_large_member_is_refused_until_the_upgrade_and_then_accepted_at_once() -> None:
    stage = Mixed(0)
    asking = SequentialClient(stage)

    def upgrade() -> None:
        stage.leader().consensus.on_receive(Upgrade(number=1, at=stage.leader().now()))

    stage.cluster.at(4.0, lambda: asking.ask("SADD", "large", "x" * 100_000))
    stage.cluster.at(5.1, upgrade)
    stage.cluster.at(5.2, lambda: asking.ask("SADD", "large", "x" * 100_000))
    check_history(stage, *run_clients(stage))
    assert asking.heard[0].endswith("update all nodes and run 'typed-raft upgrade'")
    assert asking.heard[1] == "1"
