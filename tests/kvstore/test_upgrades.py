"""An old cluster rises under load: by itself up to proven links, and on request to a later version."""

import pytest

from kvstore.commands import table
from kvstore.execution.errors import TOO_NEW
from kvstore.execution.notifications import NO_EVENTS
from kvstore.execution.spec import Command
from messages.kvstore.gateway import Received
from messages.members import PeerVersions, Upgrade, version_of
from messages.versions import FIRST, FLOOR, NEWEST, PROVEN_LINKS
from protocol.net.resp_connection import encode_commands
from tests.kvstore.random_clients import check_history, run_clients
from tests.kvstore.stage import Stage
from tests.protocol.resp.decoding import decode_all
from tests.sizes import sized

NEWSET = Command(
    "newset",
    3,
    "write",
    "7.2.4",
    "Set a key, in a way of today",
    run=table.COMMANDS["set"].run,
    needs=NEWEST + 1,
    events=NO_EVENTS,
)


@pytest.fixture(autouse=True)
def _newset(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(table.COMMANDS, "newset", NEWSET)


class Mixed(Stage):
    """Nodes that report the data version they support to each other; `knows` has it for each node."""

    def __init__(self, seed: int) -> None:
        self.knows, self.without_secret = {}, ()
        super().__init__(seed, version=FIRST, knows=NEWEST + 1)
        self._tell()

    def _tell(self) -> None:
        for node in self.cluster.nodes.values():
            if not node.is_dead:
                versions = tuple(self.knows.items())
                node.consensus.on_receive(
                    PeerVersions(versions=versions, without_secret=self.without_secret, at=node.now())
                )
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
def test_cluster_rises_step_by_step_under_load_and_only_the_last_step_needs_the_operator(seed: int) -> None:
    stage = Mixed(seed)
    asking, names, seen = SequentialClient(stage), tuple(stage.cluster.nodes), []

    def note_versions() -> None:
        seen.append({version_of(node.consensus._state.configuration) for node in stage.cluster.nodes.values()})

    def upgrade() -> None:
        stage.leader().consensus.on_receive(Upgrade(number=1, at=stage.leader().now()))

    stage.knows, stage.without_secret = dict.fromkeys(names, NEWEST + 1), names[:1]
    stage.cluster.at(3.0, lambda: asking.ask("SADD", "large", "x" * 100_000))
    stage.cluster.at(4.5, note_versions)
    stage.cluster.at(4.5, lambda: setattr(stage, "without_secret", ()))
    stage.cluster.at(6.0, lambda: asking.ask("NEWSET", "key", "early"))
    stage.cluster.at(6.5, note_versions)
    stage.cluster.at(7.0, upgrade)
    stage.cluster.at(8.0, lambda: asking.ask("NEWSET", "key", "late"))
    stage.cluster.at(9.0, lambda: asking.ask("GET", "key"))
    stage.cluster.at(9.0, note_versions)
    check_history(stage, *run_clients(stage))
    assert asking.heard == ["1", TOO_NEW.format("newset"), "OK", "late"]
    assert seen == [{FLOOR}, {PROVEN_LINKS}, {NEWEST + 1}]
