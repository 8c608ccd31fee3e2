"""A command that came with a newer version of the data: used when all nodes know it, while clients ask for more."""

from dataclasses import replace

import hiredis
import pytest

from kvstore.commands import table
from kvstore.execution.spec import Command
from messages.gateway import Received
from messages.members import Configuration, Founded, Known, Member, version_of
from messages.versions import FIRST, NEWEST
from tests.kvstore.stage import Stage
from tests.kvstore.test_clusters import judged, played
from tests.sizes import sized

NEWSET = Command(
    "newset", 3, "write", "7.2.4", "Set a key, in a way of today", run=table.COMMANDS["set"].run, needs=NEWEST
)


@pytest.fixture(autouse=True)
def _newset(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(table.COMMANDS, "newset", NEWSET)


class Mixed(Stage):
    """Nodes that tell one another what they know, as their processes do; `knows` says it."""

    def __init__(self, seed: int) -> None:
        self.knows = {}
        super().__init__(seed)
        self.knows = dict.fromkeys(self.cluster.nodes, NEWEST)
        self._tell()

    def _wire(self, node, replica, *, started_at):
        members = tuple(Member(node=name, address=f"{name}:7001") for name in sorted((replica.me, *replica.peers)))
        founded = Founded(configuration=Configuration(members=members, next=len(members)), knows=NEWEST)
        return super()._wire(node, replace(replica, restored=(founded,)), started_at=started_at)

    def _tell(self) -> None:
        for node in self.cluster.nodes.values():
            if not node.is_dead:
                node.consensus.on_receive(Known(versions=tuple(self.knows.items()), at=node.now()))
        self.cluster.at(self.cluster.now + 1, self._tell)


class Asking:
    """One client that asks one thing at a time, and notes what it hears."""

    latest = 0.0

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self.node = None
        self.heard = []

    def ask(self, *words: str) -> None:
        name = self._stage.random.choice(sorted(self._stage.cluster.nodes))
        connection = self._stage.connect(self, name)
        data = b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word.encode()) for word in words)
        self._stage.tell(name, Received(connection=connection, data=data))

    def hears(self, _connection: int, data: bytes) -> None:
        reader = hiredis.Reader(encoding="latin-1")
        reader.feed(data)
        self.heard.append(str(reader.gets()))


@pytest.mark.parametrize("seed", range(sized(4)))
def test_it_is_refused_while_one_node_is_older_and_then_raises_the_version_before_it_is_used(seed: int) -> None:
    stage = Mixed(seed)
    asking, old, seen = Asking(stage), [], []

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
    judged(stage, *played(stage))
    refusal, *others = asking.heard
    assert refusal.startswith(
        f"ERR 'newset' is too new for a node of this cluster: node {old[0]} at {old[0]}:7001 knows"
    )
    assert (others, seen, versions()) == (["OK", "late"], [{FIRST}], {NEWEST})
