"""The trails of a node's earlier starts stay within a limit, however often it restarts."""

import json
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from server.lifecycle import EARLIER_TRAILS_BYTES_MAX
from tests.harness.nodes import Nodes
from tests.sizes import sized
from tests.trail.stage import OPENING, event
from trail import Rotation
from trail.parts import PartWriter, files_of
from trail.retention import prune
from typed_raft.command import main

BYTES_MAX = 40_000


def write_trail(directory: Path, events: int, **opening) -> dict[Path, int]:
    """Return the files of one more start, with their disk space."""
    before = set(directory.iterdir())
    parts = PartWriter(directory, replace(OPENING, **opening), Rotation(part_bytes=5000, parts_max=4))
    parts.write([event(number) for number in range(events)])
    parts.close()
    return {each: max(each.stat().st_size, 4096) for each in set(directory.iterdir()) - before}


@pytest.mark.parametrize("seed", range(sized(20)))
def test_restarts_keep_the_latest_event_trails_that_fit_and_all_other_files(tmp_path, seed) -> None:
    random, starts = Random(seed), []
    others = write_trail(tmp_path, 300, node="0002", level="events")
    for number in range(1, 37):
        prune(tmp_path, "0001", BYTES_MAX)
        while sum(sum(each.values()) for each in starts) > BYTES_MAX:
            del starts[0]
        assert {each for each in tmp_path.iterdir() if each.stat().st_size} == set(others).union(*starts)
        assert sum(not each.stat().st_size for each in tmp_path.iterdir()) <= 1
        if random.random() < 0.1:
            others |= write_trail(tmp_path, 300, level="full")
        else:
            starts.append(write_trail(tmp_path, random.choice([0, 0, 60, 300]), level="events"))
        assert files_of(tmp_path, "0001")[-1].incarnation == number


def test_oldest_trails_go_first_although_0_8_0_has_reused_a_number_and_the_date_went_back(tmp_path) -> None:
    first = 2
    paths = [tmp_path / f"0001.{first + offset}.jsonl" for offset in (1, 3, 0, 2)]  # from the oldest to the newest
    for age, path in enumerate(paths):
        lines = ({"level": "events", "clock": 0, "wall": 100.0 - age}, {"clock": 7 + age})
        path.write_text("".join(f"{json.dumps(each)}\n" for each in lines).ljust(BYTES_MAX // 2))
    for _ in range(2):
        prune(tmp_path, "0001", BYTES_MAX + 2 * 4096)
        assert [each for each in paths if each.exists() and each.stat().st_size] == paths[2:]
        assert files_of(tmp_path, "0001")[-1].incarnation == first + 3


def test_pruning_deletes_an_empty_trail_but_neither_a_garbled_nor_the_latest(tmp_path) -> None:
    for number, content in enumerate((b"", b"\xff\n", b"[]\n", b""), 2):
        (tmp_path / f"0001.{number}.jsonl").write_bytes(content)
    prune(tmp_path, "0001", 0)
    assert [each.incarnation for each in files_of(tmp_path, "0001")] == [3, 4, 5]


@pytest.mark.processes
def test_starting_node_deletes_its_oldest_trail_and_the_rest_can_be_audited(tmp_path) -> None:
    with Nodes(tmp_path, size=1) as nodes:
        (node,) = nodes.all
        (first,) = (node.directory / "trail").iterdir()
        node.restart()
        with first.open("r+b") as file:
            file.truncate(EARLIER_TRAILS_BYTES_MAX)  # sparse
        node.restart()
    assert [each.incarnation for each in files_of(first.parent, first.stem)] == [2, 3]
    assert main(["audit", "summary", str(first.parent)]) == 0
