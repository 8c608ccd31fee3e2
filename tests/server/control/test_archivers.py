"""The table of known archivers: it converges on all nodes, survives restarts, and can forget."""

import random
from collections import deque
from pathlib import Path

import pytest

from protocol.archiving.archiver_table import Stored
from protocol.archiving.coverage import Coverage
from protocol.net.errors import ClusterError
from server.backup.archiver_file import FILE, ArchiverFile
from server.control.archivers import KNOWN_MAX, Archivers
from server.control.messages import ArchiverReported, ControlOptions, ForgetArchivers, MergeArchivers
from storage.contents.retention import Release
from tests.actors.probes import Probe
from tests.released.archives import unpack
from tests.sizes import sized


def reported(stored: Stored) -> ArchiverReported:
    return ArchiverReported(stored=stored, coverage=None, archived_at=0.0, at=0.0)


class Node:
    """One node's actor and file. It also stands in for the `Host`, and for the storage's `Retention`."""

    def __init__(self, directory, bytes_max=10**6) -> None:
        directory.mkdir(exist_ok=True)
        self.directory, self.bytes_max, self.log, self.releases = directory, bytes_max, [], deque()
        self.restart()

    def restart(self, cluster="c") -> None:
        self.file = ArchiverFile(self.directory, cluster, self, self.bytes_max, self.log.append)
        self.save_archivers = self.file.replace
        options = ControlOptions(started_at=0.0, archivers=self.file.table)
        self.tell = Archivers(options=options, host=self, health=Probe()).on_receive

    def hold(self, firsts, _bytes_max) -> None:
        self.held = sorted(firsts)

    def report(self, index, name="a") -> None:
        self.tell(reported(Stored(id=name, location=f"/backups/{name}", index=index)))
        self.file.step()

    def hear(self, other) -> None:
        self.tell(MergeArchivers(table=other.file.table))
        self.file.step()

    def forget(self, name) -> None:
        self.tell(ForgetArchivers(ids=(name,)))
        self.file.save()

    def events(self) -> list[str]:
        return [each.event for each in self.log]


@pytest.fixture
def nodes(tmp_path):
    return [Node(tmp_path / name) for name in "123"]


def test_node_holds_entries_for_an_archiver_that_reports_to_another_also_after_a_restart(nodes) -> None:
    nodes[0].report(7)
    nodes[1].hear(nodes[0])
    nodes[2].hear(nodes[1])
    nodes[2].held = None
    nodes[2].restart()
    assert [node.held for node in nodes] == [[8]] * 3


@pytest.mark.parametrize(("behind_s", "current_at_s"), [(1, 5000), (300, 5000), (1300, 4000)])
def test_time_at_which_an_archive_was_current_reaches_peers_and_survives_a_restart(nodes, behind_s, current_at_s):
    stored, coverage = Stored(id="a", location="", index=7), Coverage(since_ms=1, keep_s=60, interval_s=300)
    nodes[1].report(7)
    nodes[0].tell(ArchiverReported(stored=stored, coverage=coverage, archived_at=-behind_s, at=0.0, unix_s=5003.0))
    nodes[1].hear(nodes[0])
    nodes[1].restart()
    assert [each.current_at_s for each in nodes[1].file.table.known] == [current_at_s]


@pytest.mark.parametrize("current_at_s", [1798704960, 0], ids=["0.7.0", "rewritten by 0.6.0"])
def test_stored_table_of_a_release_is_read(tmp_path, current_at_s) -> None:
    unpack(Path(__file__).parents[2] / "released" / "archivers_1.tar.xz", tmp_path)
    file = tmp_path / "0001" / FILE
    if not current_at_s:
        file.write_text(file.read_text().replace(',"current_at_s":1798704960', ""))
    node = Node(file.parent)
    node.restart("f3303b9d9e56793a32bc8487b919fd72")
    assert (node.held, [each.current_at_s for each in node.file.table.known]) == ([4], [current_at_s])


def test_node_that_was_down_does_not_bring_back_a_forgotten_archiver(nodes) -> None:
    first, down, _ = nodes
    first.report(7)
    down.hear(first)
    down.report(9)
    first.forget("a")
    first.restart()
    first.hear(down)
    down.hear(first)
    assert first.held == down.held == []
    assert down.events() == ["archiver.known", "archiver.forgotten"]


def test_forgotten_archiver_that_reports_is_known_again(nodes) -> None:
    nodes[0].report(7)
    nodes[0].forget("a")
    nodes[1].hear(nodes[0])
    nodes[1].report(7)
    nodes[0].hear(nodes[1])
    assert nodes[0].held == [8]


@pytest.mark.parametrize("seed", range(sized(25)))
def test_tables_converge_and_stay_bounded(nodes, seed) -> None:
    chance = random.Random(seed)
    for index in range(100):
        node, name = chance.choice(nodes), str(chance.randrange(3 if seed % 2 else 60))
        action = chance.randrange(5)
        if action < 2:
            node.tell(reported(Stored(id=name, location="", index=index)))
        elif action == 2:
            node.tell(ForgetArchivers(ids=(name,)))
        else:
            node.tell(MergeArchivers(table=chance.choice(nodes).file.table))
    for node, other in [(node, other) for node in nodes for other in nodes] * 3:
        node.tell(MergeArchivers(table=other.file.table))
    assert nodes[0].file.table == nodes[1].file.table == nodes[2].file.table
    assert len(nodes[0].file.table.known) <= KNOWN_MAX


def test_dropped_entries_are_logged_once_with_the_remedy(nodes) -> None:
    for index in 7, 8:
        nodes[0].report(index)
        nodes[0].releases.append(Release(index + 1, "limit"))
        nodes[0].file.step()
    assert nodes[0].events() == ["archiver.known", "archiver.log_dropped"]
    assert all(text in nodes[0].log[-1] for text in ("/backups/a", "--archive-log", "--forget a"))


def test_damaged_or_foreign_file_does_not_stop_the_node(nodes) -> None:
    nodes[0].report(7)
    nodes[0].restart(cluster="another")
    assert nodes[0].held == []
    (nodes[0].directory / FILE).write_bytes(b"\xff{")
    nodes[0].restart()
    assert nodes[0].events()[-1] == "archiver.file_failed"


def test_unwritable_file_fails_the_command_to_forget_but_not_the_retention(nodes) -> None:
    (nodes[0].directory / FILE).mkdir()
    nodes[0].report(7)
    assert nodes[0].held == [8]
    with pytest.raises(ClusterError, match="cannot write"):
        nodes[0].forget("a")


def test_node_with_a_bound_of_zero_holds_nothing_but_passes_the_table_on(nodes, tmp_path) -> None:
    node = Node(tmp_path / "none", bytes_max=0)
    node.report(7)
    nodes[0].hear(node)
    assert (node.held, nodes[0].held) == ([], [8])
