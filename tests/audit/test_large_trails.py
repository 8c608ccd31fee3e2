"""A trail too large for memory is streamed from its files, with the same results."""

import re
from collections import Counter
from pathlib import Path

import pytest

from audit.__main__ import main
from audit.decoding.matching import Fate
from audit.page import command as page_command
from audit.page.command import select_records
from audit.page.network import read_network_info
from audit.page.picture import picture
from audit.reading import directory as reading
from audit.reading import file_records, memory
from audit.reading.directory import read
from audit.reading.file_records import FileRecords
from audit.summary.collector import summary_of
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import Duplicate, Heal, KillLeader, PartHard, PartStar, Restart
from simulator.virtual import simulate

LOSSY = Config(
    lifetime=4,
    replicas=5,
    requests=60,
    mix=0.4,
    start_wait=3.0,
    shared_keys=2,
    drops=0.15,
    durable=True,
    virtual=Virtual(),
    extra_events=(
        Duplicate(time=0.1),
        PartHard(time=1),
        PartStar(time=1.5),
        Restart(time=2),
        Heal(time=2.5),
        KillLeader(time=3),
    ),
)


@pytest.fixture(scope="module")
def run(tmp_path_factory) -> Path:
    """The trails of a run in which much was lost, and one replica was started again."""
    directory = tmp_path_factory.mktemp("lossy")
    simulate(LOSSY, 5, trails=directory)
    return directory


@pytest.fixture
def large(monkeypatch) -> None:
    """Treat every trail as too large for memory."""
    monkeypatch.setattr(reading, "KEPT_BYTES_MAX", 0)
    monkeypatch.setattr(file_records, "BLOCK_RECORDS", 7)


def damaged(run: Path, to: Path) -> Path:
    """The same trails with a changed line, one that is no record, one that is missing, and an end that is cut off."""
    for path in run.iterdir():
        lines = path.read_bytes().splitlines(keepends=True)
        if path.name == "0001.jsonl":
            lines[40] = re.sub(rb'"at":\d', b'"at":9', lines[40])
            lines[60] = b"no record\n"
            del lines[80]
        (to / path.name).write_bytes(b"".join(lines)[: -20 if path.name == "0000.jsonl" else None])
    return to


COMMANDS = [
    ["summary", "--json"],
    ["timeline", "--places"],
    ["timeline", "--limit", "5"],
    ["timeline", "--index", "3"],
    ["timeline", "--kind", "*vote*"],
    ["verify"],
    ["state", "--at", "4"],
    ["state", "--at", "0001.jsonl:30"],
    ["diff", "--at", "3", "--to", "5"],
]


@pytest.mark.sweep
@pytest.mark.parametrize("command", COMMANDS, ids=" ".join)
@pytest.mark.parametrize("is_damaged", [False, True], ids=["whole", "damaged"])
def test_every_audit_command_gives_the_same_output_for_a_streamed_trail(
    run, command, is_damaged, tmp_path, capsys, monkeypatch
) -> None:
    directory = damaged(run, tmp_path) if is_damaged else run
    said = []
    for kept_bytes in (reading.KEPT_BYTES_MAX, 0):
        monkeypatch.setattr(reading, "KEPT_BYTES_MAX", kept_bytes)
        said.append((main([command[0], str(directory), *command[1:]]), capsys.readouterr()))
    assert said[0] == said[1]
    assert len(said[0][1].out) > 100


def test_streamed_audit_trail_records_behave_like_a_list(run, monkeypatch, large) -> None:
    there = [trail.records for trail in read(run).nodes]
    monkeypatch.setattr(reading, "KEPT_BYTES_MAX", 10**9)
    for records, kept in zip(there, [trail.records for trail in read(run).nodes], strict=True):
        assert isinstance(records, FileRecords)
        assert [*records] == kept
        assert [*reversed(records)] == kept[::-1]
        assert (records[0], records[-1], records[9]) == (kept[0], kept[-1], kept[9])
        assert (records[5:16], records[-9:], records[3:1], records[::9]) == (kept[5:16], kept[-9:], [], kept[::9])
        with pytest.raises(IndexError):
            records[len(kept)]


def test_records_appended_after_opening_an_audit_trail_are_not_read(run, tmp_path, large) -> None:
    directory = damaged(run, tmp_path)
    trails = read(directory)
    before = [len([*trail.records]) for trail in trails.nodes]
    for path in directory.iterdir():
        with path.open("ab") as file:
            file.write(path.read_bytes())
    assert [len([*trail.records]) for trail in trails.nodes] == before


def test_audit_summary_and_html_report_count_the_same_lost_messages(run) -> None:
    trails = read(run)
    messages = summary_of(trails, now_s=0.0).messages
    drawn = Counter(picture(select_records(trails), known=read_network_info(trails)).messages[5])
    assert drawn[Fate.LOST] == sum(each.lost for each in messages) > 0
    assert drawn[Fate.UNRECORDED] == sum(each.unrecorded for each in messages)
    assert drawn[Fate.REPEATED] == sum(each.repeated for each in messages) > 0


def test_html_report_can_show_a_part_of_the_run(run, tmp_path, capsys) -> None:
    assert main(["page", str(run), "-o", str(tmp_path / "run.html"), "--from", "4", "--to", "5"]) == 0
    capsys.readouterr()
    shown = select_records(read(run), begin=4.0, end=5.0)
    assert 10 < len(shown) < len(select_records(read(run))) / 2
    drawn = picture(shown, (4.0, 5.0))
    roles = {drawn.roles[role] for role in drawn.bands[3]}
    assert "leader" in roles, "the leader at the start of the range is known"


def test_html_report_of_a_huge_run_shows_only_events_and_no_messages(run, tmp_path, capsys, monkeypatch) -> None:
    size = sum(path.stat().st_size for path in run.iterdir())
    monkeypatch.setattr(page_command, "RECORDS_BYTES_MAX", size // 2)
    out = tmp_path / "run.html"
    assert main(["page", str(run), "-o", str(out)]) == 0
    assert capsys.readouterr().err.startswith(
        "The page has only named events, because browsers cannot open a page with more"
    )
    monkeypatch.setattr(page_command, "RECORDS_BYTES_MAX", 100)
    out.unlink()
    assert main(["page", str(run), "-o", str(out)]) == 2
    assert capsys.readouterr().err.endswith("select a time range with --from and --to.\n")
    assert not out.exists()


def test_audit_verify_reports_its_memory_need_before_starting(run, capsys, monkeypatch, large) -> None:
    monkeypatch.setattr(memory, "KEPT_BYTES_MAX", 0)
    monkeypatch.setattr(memory, "_WARNING_BYTES", 0)
    assert main(["verify", str(run)]) == 0
    assert capsys.readouterr().err == "verify needs about 0.1 GB of memory for this trail of 0.0 GB.\n"
    monkeypatch.setattr(memory, "free_bytes", lambda: 50_000_000)
    assert main(["verify", str(run)]) == 2
    captured = capsys.readouterr()
    assert captured.err == "verify needs about 0.1 GB of memory for this trail of 0.0 GB, but only 0.1 GB are free.\n"
    assert captured.out == ""
