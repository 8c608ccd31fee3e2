"""The timeline of third-party replicas, from the network trail."""

import json
import re
from pathlib import Path
from random import Random
from typing import Final

import pytest

from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.network.follower import NetworkFollower
from audit.reading.records import Located
from audit.reading.whole_run import whole_run
from tests.audit.third_party_run import FIRST, SECOND, staged, watched_run
from trail.network.events import FILE

COPY: Final = "t3 note <script>ale… entry {MID 0013-000002 value v}"


@pytest.fixture
def run(tmp_path: Path) -> Path:
    watched_run(tmp_path)
    return tmp_path


def shown(capsys: pytest.CaptureFixture[str], directory: Path, *arguments: str, code: int = 0) -> list[str]:
    assert main(["timeline", str(directory), *arguments]) == code
    return [re.sub(r"\s{2,}", "  ", line.strip()) for line in capsys.readouterr().out.splitlines()]


def test_audit_timeline_follows_a_redirected_request_by_any_of_its_message_ids(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = shown(capsys, run, "--mid", SECOND)
    assert lines == shown(capsys, run, "--mid", FIRST)
    assert [line for line in lines if " prints " not in line] == [
        "1.000000  0001  replica  receives put  0013-000001 key k value v ← 0013",
        "1.000000  0001  replica  sends redirect  0013-000001 to 0000 → 0013",
        "1.001000  0000  replica  receives put  0013-000002 key k value v again, first 0013-000001 ← 0013",
        f"1.002000  0000  replica  sends copy  {COPY} → 0001, lost: cut off",
        f"1.002500  0000  replica  sends copy  {COPY} → 0002",
        f"1.002500  0002  replica  receives copy  {COPY} ← 0000",
        "1.003000  0000  replica  sends ok  0013-000002 → 0013",
        "1.004000  0000  replica  sends ok  0013-000002 → 0013  duplicate",
        "1.004000  0000  node  answer.repeated  mid 0013-000002 verdict duplicate",
    ]


def test_audit_timeline_counts_times_from_the_first_request_as_the_simulator_report_does(run, capsys) -> None:
    assert shown(capsys, run, "--from", "-1", "--to", "0") == [
        "-1.000000  0000  node  role.changed  role leader term 3 reason it names itself",
        "-1.000000  0000  replica  sends beat  t3 → 0001",
        "-1.000000  0001  replica  receives beat  t3 ← 0000",
        "0.000000  net  network  requests.began",
    ]


def test_audit_timeline_shows_a_delayed_message_as_received_at_its_arrival(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert shown(capsys, run, "--kind", "late") == [
        "2.000000  0000  replica  sends late  → 0002",
        "2.100000  0002  replica  receives late  ← 0000",
    ]


def test_audit_timeline_of_third_party_replicas_filters_by_kind_node_term_and_stream(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert len(shown(capsys, run, "--kind", "copy", "--node", "0000")) == 2
    assert len(shown(capsys, run, "--term", "3", "--node", "0002")) == 1
    assert [line.partition("prints  ")[2] for line in shown(capsys, run, "--actor", "stderr")][-1] == "KeyError: 'k'"
    assert shown(capsys, run, "--kind", "cope", code=2) == []


def test_audit_timeline_escapes_control_characters_in_third_party_output(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["timeline", str(run)]) == 0
    text = capsys.readouterr().out
    assert "\x1b" not in text
    assert "\u202e" not in text
    assert all(re.match(r"\s*-?\d+\.\d{6}  ", line) for line in text.splitlines())


def test_audit_timeline_of_third_party_replicas_is_available_as_json(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (line,) = shown(capsys, run, "--json", "--kind", "late", "--node", "0002")
    record = json.loads(line)
    assert (record["record"], record["message"]["src"]) == ("took", "0000")
    assert re.fullmatch(r"network\.jsonl:\d+", record["place"])


def test_audit_timeline_reports_a_damaged_network_trail_line_and_shows_the_rest(run, capsys) -> None:
    lines = (run / FILE).read_text().splitlines(keepends=True)
    place = next(number for number, line in enumerate(lines) if "redirect" in line)
    (run / FILE).write_text("".join([*lines[:place], "{rubbish}\n", *lines[place + 1 : -1], lines[-1][:20]]))
    assert main(["timeline", str(run), "--mid", FIRST]) == 1
    said = capsys.readouterr()
    assert f"damage: {FILE}:{place + 1}: invalid network event." in said.err
    assert "the last line is incomplete: the simulator was killed while writing it." in said.err
    assert "answer.repeated" in said.out


@pytest.mark.parametrize("command", [["state", "--at", "1"], ["diff", "--at", "1", "--to", "2"], ["verify"]])
def test_audit_commands_that_need_replica_trails_refuse_a_network_only_trail(
    run: Path, command: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([command[0], str(run), *command[1:]]) == 2
    assert (
        f"{command[0]} needs the replicas' own trails, but this directory has only the network's"
        in capsys.readouterr().err
    )


def test_audit_timeline_traces_a_put_by_its_value_where_replicas_omit_its_message_id(tmp_path, capsys) -> None:
    with staged(tmp_path) as stage:
        stage.at(1.0)
        stage.asks("0000", FIRST, FIRST, value="d41d8cd98f00")
        for value in ("d41d8cd98f00", "another value"):
            stage.sends("0000", "0002", "copy", entry={"k": value})
        stage.answers("0000", "ok", FIRST)
    lines = shown(capsys, tmp_path, "--mid", FIRST)
    assert sum("sends copy" in line for line in lines) == 1


def test_audit_timeline_follows_a_run_live_while_the_simulator_writes_it(
    run: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    target, random = tmp_path_factory.mktemp("target"), Random(3)
    contents = {path.name: path.read_bytes() for path in sorted(run.iterdir())}
    (target / FILE).write_bytes(b"")
    follower, found = NetworkFollower(target), list[Located]()
    while any(contents.values()):
        name = random.choice([name for name, content in contents.items() if content])
        size = random.randint(1, 900)
        with (target / name).open("ab") as file:
            file.write(contents[name][:size])
        contents[name] = contents[name][size:]
        found += follower.poll()
    assert follower.problems == ()
    whole = [located.place for located in whole_run(read(run))]
    assert sorted(located.place for located in found) == sorted(whole)
    assert [located.position for located in found] == list(range(1, len(whole) + 1))
