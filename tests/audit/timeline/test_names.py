"""Timeline filters by name: an unknown name is an error, a known name without records is not."""

import re
from pathlib import Path
from typing import get_args

import pytest

from audit.__main__ import main
from audit.timeline.kinds import EVENTS, NETWORK_EVENTS
from tests.audit.small_run import small_run
from tests.audit.trails import Replica
from tests.layout import ROOT
from trail.network.events import Event as NetworkEvent


@pytest.fixture
def run(tmp_path: Path) -> Path:
    small_run(tmp_path)
    return tmp_path


@pytest.mark.parametrize(
    ("arguments", "told"),
    [
        (["--actor", "consenus"], "There is no actor 'consenus'; did you mean consensus?\n"),
        (["--actor", "replicator/0009"], "There is no actor 'replicator/0009'; did you mean replicator/0003?\n"),
        (
            ["--kind", "role.changed", "--kind", "role.chnged"],
            "There is no kind 'role.chnged'; did you mean role.changed?\n",
        ),
        (["--kind", "*zebra*"], "There is no kind '*zebra*'; 'timeline --help' explains the kinds.\n"),
        (
            ["--actor", "brain"],
            "There is no actor 'brain'; there are consensus, election_timer, log_store, node, replicator, "
            "socket_reader, state_machine, stderr, stdout.\n",
        ),
    ],
)
def test_audit_timeline_rejects_an_unknown_name_with_exit_code_2(
    run: Path, capsys: pytest.CaptureFixture[str], arguments: list[str], told: str
) -> None:
    assert main(["timeline", str(run), *arguments]) == 2
    captured = capsys.readouterr()
    assert (captured.out, captured.err) == ("", told)


@pytest.mark.parametrize(
    "kind", ["Rang", "TimerFired", "install_snapshot", "hello", "sync", "timer", "trail.shed", "opened", "snapshot.*"]
)
def test_audit_timeline_accepts_a_known_kind_without_records(run: Path, kind: str) -> None:
    assert main(["timeline", str(run), "--kind", kind]) == 0


def test_audit_timeline_says_when_no_request_has_the_message_id(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["timeline", str(run), "--mid", "M99"]) == 0
    assert capsys.readouterr().err == (
        "The trail has no request with MID M99; list the requests with: timeline --event-only --kind 'request.*'\n"
    )


def test_audit_timeline_accepts_kinds_and_actors_found_only_in_the_trail(tmp_path, capsys) -> None:
    replica = Replica(node="0001", peers=[])
    replica.takes(1.0, "oracle", "Lament", about="nothing")
    replica.write(tmp_path)
    assert main(["timeline", str(tmp_path), "--kind", "Lament", "--actor", "oracle"]) == 0
    assert capsys.readouterr().out.count("\n") == 1


def test_audit_timeline_follow_rejects_an_unknown_kind(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["timeline", str(run), "--follow", "--actor", "replicator/0009", "--kind", "role.chnged"]) == 2
    assert capsys.readouterr().err == "There is no kind 'role.chnged'; did you mean role.changed?\n"


def test_audit_timeline_knows_every_event_kind_in_the_replica_source() -> None:
    """Every dotted name in a replica's source is a trail event, except file names and the names of log lines."""
    rooms = ("actors", "trail", "recording", "kvstore", "protocol", "server", "node_process")
    sources = [ROOT / "node.py", *(path for room in rooms for path in (ROOT / room).rglob("*.py"))]
    texts = [path.read_text(encoding="utf-8") for path in sources if path.parent != ROOT / "trail" / "network"]
    log_name = r'(LogMessage\(\s*[^,]+,\s*|\("(info|warning|error)", |getLogger\()"[a-z_.]+"'
    without_log_lines = re.sub(log_name, "", "\n".join(texts))
    named = set(re.findall(r'"([a-z_]+\.[a-z_]+)"', without_log_lines))
    files = (".py", ".sqlite", ".json", ".pem", ".key", ".crt", ".html", "memory.max", "memory.limit_in_bytes")
    named -= {"clients.normal", "dataset.bytes", "keys.count"}  # fields of MEMORY STATS
    named -= {"typed_raft.trail"}  # the name of the logger
    named -= {f"trail.{path.stem}" for path in (ROOT / "trail").glob("*.py")}  # modules that are imported late
    named -= {"health.problem", "health.resolved", "storage.repair_failed", "storage.scrub_failed"}  # log lines
    named -= {"script.aborted", "script.slow"}  # log lines too
    assert {name for name in named if not name.endswith(files)} == EVENTS


def documented_events(heading):
    """The events in the tables of a section of `docs/trail.md`, each with the names in its column of fields."""
    section = (ROOT / "docs" / "trail.md").read_text("utf-8").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| `([a-z_]+\.[a-z_]+)` \|(.*?)\|", section, re.MULTILINE)
    return {event: set(re.findall(r"`(\w+)`", fields)) for event, fields in rows}


def test_manual_lists_every_event_of_a_replica() -> None:
    assert documented_events("Named events").keys() == EVENTS


def test_manual_lists_every_event_of_the_network_trail_with_its_fields() -> None:
    fields = {each.__struct_config__.tag: set(each.__struct_fields__) - {"at"} for each in get_args(NetworkEvent)}
    assert documented_events("The network trail") == fields


def test_audit_timeline_knows_every_event_kind_of_the_network_trail() -> None:
    sources = (ROOT / "audit" / "reading" / "network").glob("*.py")
    named = {name for path in sources for name in re.findall(r'"([a-z]+\.[a-z_]+)"', path.read_text(encoding="utf-8"))}
    assert named - EVENTS == NETWORK_EVENTS
