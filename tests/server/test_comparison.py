"""The three rules on different data, in chosen cases and in generated histories of a cluster's `Comparison`s."""

import random
from pathlib import Path
from types import SimpleNamespace

import pytest

from protocol.health.cluster import MemberHealth
from protocol.health.integrity import integrity_problems, outvoted_nodes
from protocol.health.report import Integrity, State
from server.comparison import Comparison, removal_obstacle
from storage.files.markers import Markers, read_markers, write_markers
from tests.released.archives import unpack
from tests.server.member_health import member
from tests.sizes import sized

A, B = (Integrity(digest=each, digest_index=9) for each in "ab")
STOPPING, UNCOMPARED = Integrity(is_quarantined=True), Integrity()


def report_of(comparison: Comparison, digest: str, index: int = 9) -> Integrity:
    return Integrity(
        digest=digest,
        digest_index=index if digest else 0,
        is_quarantined=comparison.markers.is_outvoted,
        is_disputed=bool(comparison.differing_members),
        differs_from=tuple(comparison.differing_members),
        quarantined_peers=tuple(comparison.markers.outvoted),
    )


def restart(directory: Path, digest: str, *peers: Integrity | None) -> SimpleNamespace:
    """Start node 0001, let it judge these reports of the other voters, and return the results."""
    comparison = Comparison(stored := read_markers(directory), 0)

    def members() -> list[MemberHealth]:
        return [member(f"{n:04}", each) for n, each in enumerate((report_of(comparison, digest), *peers), 1)]

    for _ in range(2):
        comparison.judge("0001", members())
    write_markers(directory, stored, comparison.markers)
    return SimpleNamespace(
        problems=[(each.kind, each.node) for each in integrity_problems(members())],
        files=sorted(each.name for each in directory.iterdir()),
        hold=(comparison.hold.from_all, *comparison.hold.peers),
        outvoted=outvoted_nodes(members()),
    )


@pytest.mark.parametrize(
    ("later", "files", "hold"),
    [
        (("", B, None), ["DISPUTED-0002"], (True,)),
        (("a", None, None), ["DISPUTED-0002"], (True,)),
        (("a", A, A), [], (False,)),
        (("a", None, A), ["QUARANTINED-0002"], (False, "0002")),
        (("", STOPPING, None), ["QUARANTINED-0002"], (False, "0002")),
        (("a", B, B), ["QUARANTINED"], (True, "0001")),
        (("",), ["QUARANTINED-0002"], (False,)),
    ],
)
def test_difference_lasts_until_a_majority_agrees_or_the_peer_is_removed(tmp_path, later, files, hold) -> None:
    assert restart(tmp_path, "a", B, None).problems == [("data_differs", "0001"), ("data_differs", "0002")]
    found = restart(tmp_path, *later)
    assert (found.files, found.hold) == (files, hold)


def test_outvoted_peer_is_reported_and_keeps_its_copy_until_it_has_the_majoritys_data(tmp_path) -> None:
    for reports in (("a", A, B), ("", A, None), ("", A, UNCOMPARED)):
        found = restart(tmp_path, *reports)
        assert (found.problems, found.hold) == ([("quarantined", "0003")], (False, "0003"))
    assert restart(tmp_path, "", None, UNCOMPARED).hold == (False,), "the majority needs it"
    assert restart(tmp_path, "a", A, A).files == []


def test_removed_peer_stays_known_as_outvoted_but_is_no_problem(tmp_path) -> None:
    restart(tmp_path, "", Integrity(quarantined_peers=("0003",)))
    found = restart(tmp_path, "", A)
    assert (found.outvoted, found.problems) == ({"0003"}, [])


@pytest.mark.parametrize(("peer", "file"), [(A, "QUARANTINED-0004"), (B, "QUARANTINED"), (None, "DISPUTED-0004")])
def test_removed_peer_counts_as_outvoted_only_if_a_majority_agrees_with_this_node(tmp_path, peer, file) -> None:
    restart(tmp_path, "a", None, None, B)
    assert restart(tmp_path, "", None, None).problems == []
    assert restart(tmp_path, "a", peer, peer).files == [file]


def test_message_names_the_nodes_that_agree_and_those_that_differ() -> None:
    first, *_ = integrity_problems([member(str(n), each) for n, each in enumerate((A, B, A, B))])
    assert "node 0 differs from that of node 1 and node 3, and agrees with node 2." in first.text


@pytest.mark.parametrize("state", [State.CATCHING_UP, State.NO_LEADER])
def test_removal_waits_if_the_remaining_majority_would_need_a_snapshot_that_stays_held(state) -> None:
    right = Integrity(differs_from=("1", "2"))
    waiting = [member(node, UNCOMPARED, state) for node in "34"]
    members = [member("0", right), member("1", B), member("2", B), *waiting]
    assert removal_obstacle("1", members)[0] == "waits"
    assert [removal_obstacle("3", members), removal_obstacle("1", members[:4])] == [None, None]
    assert removal_obstacle("0", [member("0", A), member("1", STOPPING)])[0] == "refused"


NAMES_0001 = Integrity(quarantined_peers=("0001",))


def test_node_that_was_down_at_its_verdict_learns_it_from_its_peers(tmp_path) -> None:
    restart(tmp_path, "a", B, None)
    assert restart(tmp_path, "", NAMES_0001, None).files == ["DISPUTED-0002"], "the majority needs it"
    assert restart(tmp_path, "", NAMES_0001, UNCOMPARED).files == ["QUARANTINED"]


def test_node_that_was_down_at_its_verdict_keeps_running_if_its_data_is_equal_again(tmp_path) -> None:
    restart(tmp_path, "a", B, None)
    judge = Integrity(digest="b", digest_index=9, quarantined_peers=("0001",))
    assert "QUARANTINED" not in restart(tmp_path, "b", judge, judge).files


def test_leader_that_removes_itself_sends_snapshots_again_once_the_dispute_has_ended() -> None:
    comparison = Comparison(Markers(), 0)
    comparison.judge("0001", [member("0001", UNCOMPARED), member("0002", A), member("0003", B)])
    assert comparison.hold.from_all
    comparison.judge("0001", [member("0002", A), member("0003", A)])
    assert not comparison.hold.from_all


def test_node_whose_quarantine_was_deleted_runs_until_the_lost_node_is_removed_and_after_it(tmp_path) -> None:
    restart(tmp_path, "a", B, B)
    (tmp_path / "QUARANTINED").unlink()
    other = Integrity(digest="b", digest_index=9, quarantined_peers=("0001",))
    for reports in (("", NAMES_0001, None), ("a", other, None), ("a", other)):
        assert "QUARANTINED" not in restart(tmp_path, *reports).files
    members = [member("0001", A), member("0002", other), member("0003", None)]
    assert [removal_obstacle("0003", members), removal_obstacle("0001", members[:2])] == [None, None]


@pytest.mark.parametrize("outvoted", [UNCOMPARED, None], ids=["it runs", "it has just stopped"])
def test_removal_is_refused_if_the_majority_would_depend_on_an_outvoted_node(outvoted) -> None:
    members = [member("0001", outvoted), *(member(f"000{n}", NAMES_0001) for n in (2, 3, 4))]
    ruling, reason = removal_obstacle("0002", members[:3])
    assert (ruling, "quarantined node 0001" in reason) == ("refused", True)
    assert [removal_obstacle("0001", members[:3]), removal_obstacle("0002", members)] == [None, None]


def test_markers_of_release_060_are_read(tmp_path) -> None:
    for name in ("dispute", "unconfirmed"):
        unpack(Path(__file__).parents[1] / "released" / f"{name}_1.tar.xz", tmp_path / name)
    found = restart(tmp_path / "dispute" / "0001", "", None, None)
    assert (found.problems, found.outvoted) == ([("data_differs", "0001")], {"0004"})
    assert read_markers(tmp_path / "unconfirmed" / "0001") == Markers()


class Cluster:
    """Voters with one value each. They exchange reports, and stop, restart and send snapshots as real nodes do."""

    def __init__(self, values: dict[str, str]) -> None:
        self.values, self.index = values, 0
        self.nodes = {node: Comparison(Markers(), 0) for node in values}
        self.digests = dict.fromkeys(values, ("", 0))
        self.up = set(values)

    def members(self) -> list[MemberHealth]:
        return [
            member(node, report_of(each, *self.digests[node]) if node in self.up else None)
            for node, each in self.nodes.items()
        ]

    def exchange(self) -> None:
        for _ in range(3):
            members = self.members()
            for node in self.up:
                self.nodes[node].judge(node, members)
        self.up = {node for node in self.up if not self.nodes[node].markers.is_outvoted}

    def compare(self, nodes: set[str]) -> None:
        self.index += 1
        self.digests |= {node: (self.values[node], self.index) for node in nodes}

    def start(self, node: str) -> None:
        if not (markers := self.nodes[node].markers).is_outvoted:
            self.nodes[node], self.digests[node] = Comparison(markers, 0), ("", 0)
            self.up.add(node)

    def send_snapshot(self, sender: str, receiver: str) -> bool:
        hold = self.nodes[sender].hold
        if hold.from_all or receiver in hold.peers or self.nodes[receiver].differing_members:
            return False
        self.values[receiver], self.digests[receiver] = self.values[sender], ("", 0)
        return True


@pytest.mark.parametrize("seed", range(sized(1000)))
def test_only_a_majority_stops_a_node_and_no_copy_is_overwritten_once_it_is_known_to_differ(seed: int) -> None:
    chance = random.Random(seed)
    names = [f"{n:04}" for n in range(chance.choice((2, 3, 3, 4, 5)))]
    cluster, known = Cluster({node: chance.choice("aaabbc") for node in names}), set()
    majority = len(names) // 2 + 1
    for _ in range(40):
        one, other = chance.sample(names, 2)
        action, can_commit = chance.randrange(5), len(cluster.up) >= majority
        if action == 0:
            cluster.up.discard(one)
        elif action in {1, 2}:
            cluster.start(one)
        elif action == 3 and can_commit:
            compared = set(chance.sample(sorted(cluster.up), chance.randint(majority, len(cluster.up))))
            cluster.compare(compared)
            values = [cluster.values[node] for node in compared]
            if len(set(values)) > 1:
                known |= {node for node in compared if values.count(cluster.values[node]) < majority}
        elif can_commit and {one, other} <= cluster.up:
            before = cluster.values[other]
            if cluster.send_snapshot(one, other) and before != cluster.values[other]:
                assert other not in known or [*cluster.values.values()].count(before) + 1 >= majority
        cluster.exchange()
        values = [*cluster.values.values()]
        assert all(values.count(cluster.values[n]) < majority for n in names if cluster.nodes[n].markers.is_outvoted)
    for node in names:
        cluster.start(node)
    cluster.compare(cluster.up)
    cluster.exchange()
    is_reported = any(integrity_problems(cluster.members()))
    assert is_reported == (len(set(cluster.values.values())) > 1)
    if not is_reported:
        assert all(cluster.send_snapshot(names[0], node) for node in names[1:])
