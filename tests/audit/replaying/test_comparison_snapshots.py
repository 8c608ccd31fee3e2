"""Replay of replicas with compacted logs finds forged snapshot records."""

from typing import Final

import msgspec
import pytest
from msgspec.structs import replace as changed

from audit.__main__ import main
from audit.reading.records import MEMORY, Did, Record, Took
from audit.reading.trails import NodeTrail
from audit.replaying.comparison import check_replay
from audit.replaying.inspection import state_of
from audit.replaying.replay import Replay, StorageExtent
from tests.audit.noted_run import NotedRun
from tests.audit.replaying.altered import diverging, of, records
from tests.audit.restarted_run import RestartedRun
from tests.audit.stories import SMALL_SNAPSHOTS


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> RestartedRun:
    return RestartedRun(tmp_path_factory.mktemp("restarted"))


def with_kind(run: RestartedRun, kind: str) -> NodeTrail:
    """The first trail that shows a message or a call of this kind."""
    return next(trail for trail in run.trails.nodes if any(_kind(each) == kind for each in records(trail)))


def _kind(record: Record) -> str:
    match record:
        case Took():
            return record.type
        case Did():
            return record.call
        case _:
            return ""


@pytest.mark.sweep
def test_audit_trails_before_and_after_a_restart_replay_without_divergence(run: RestartedRun) -> None:
    results = [check_replay(trail) for trail in run.trails.nodes]
    assert [(each.divergence, each.failure, each.stopped) for each in results] == [(None, None, None)] * 6
    assert min(each.replayed for each in results) > 100


def test_run_with_snapshots_and_restarts_passes_audit_trail_verification(
    run: RestartedRun, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["verify", str(run.directory)]) == 0
    assert "held    A snapshot equals the result of applying the log up to its last index" in capsys.readouterr().out


def test_replay_of_a_restarted_process_starts_from_its_snapshot_and_log(run: RestartedRun) -> None:
    """What its storage holds by then is what the process before it had made durable, or a little more."""
    for node in ("0000", "0001", "0002"):
        before, after = (_run_again(run.trail(name)) for name in (node, f"{node}.2"))
        assert after.first_index > 1
        assert after.snapshot_index >= before.snapshot_index - 20 > 0
        assert after.first_index <= after.snapshot_index + 1 <= after.last_index + 1
        assert after.records > 0


def _run_again(trail: NodeTrail) -> StorageExtent:
    """What the storage of a first process holds at its end, and that of a second when it starts."""
    assert trail.opened is not None
    replay = Replay(trail.opened)
    for each in records(trail):
        if isinstance(each, Took):
            if trail.incarnation > 1 and each.type == "Start":
                break
            replay.deliver(each)
    return replay.storage.kept()


@pytest.mark.sweep
def test_replay_reproduces_every_actor_state_during_snapshot_transfers(tmp_path_factory) -> None:
    """Also while parts of a snapshot are read, sent, staged and installed."""
    noted = NotedRun(tmp_path_factory.mktemp("noted"), 5, changes=SMALL_SNAPSHOTS)
    seen = set()
    for trail in noted.trails.nodes:
        assert trail.opened is not None
        replay = Replay(trail.opened)
        for each in records(trail):
            seen.add(_kind(each))
            if isinstance(each, Took):
                replay.deliver(each)
                if each.actor != "socket_reader":
                    assert state_of(replay.actors[each.actor]) == noted.noted[trail.name, each.actor, each.n]
    assert {"save_snapshot", "install_snapshot", "TakeChunk", "StoreChunk", "ReadChunk", "ChunkTaken"} <= seen


# --- what a trail says otherwise ---------------------------------------------------------------------------------

FORGED: Final = [
    ("save_snapshot", "last_included", 1),
    ("save_snapshot", "first", 1),
    ("save_snapshot", "changes", [["v/k", "forged"]]),
    ("install_snapshot", "last_included", 1),
    ("install_snapshot", "term", 9),
    ("install_snapshot", "records", []),
    ("SaveSnapshot", "changes", []),
    ("SaveSnapshot", "last_included_index", 3),
    ("ReadChunk", "offset", 0),
    ("ChunkTaken", "offset", 0),
    ("StoreChunk", "chunk.records", []),
    ("TakeChunk", "chunk.records", []),
    ("TakeChunk", "chunk.last_included_index", 1),
    ("ChunkRead", "chunk.records", [["v/k", "forged"]]),
    ("ChunkRead", "chunk.last_included_term", 9),
]


@pytest.mark.sweep
@pytest.mark.parametrize(("kind", "path", "value"), FORGED)
def test_replay_diverges_on_forged_snapshot_record(run: RestartedRun, kind: str, path: str, value: object) -> None:
    trail = with_kind(run, kind)
    forged = records(trail)
    place = max(place for place, each in enumerate(forged) if _kind(each) == kind)
    forged[place] = _forged(forged[place], path, value)
    diverging(check_replay(of(trail, forged)))


def _forged(record: Record, path: str, value: object) -> Record:
    """The same, with another value at `path`."""
    assert isinstance(record, Took | Did)
    content = msgspec.json.decode(record.message if isinstance(record, Took) else record.value)
    *way, last = path.split(".")
    inner = content
    for name in way:
        inner = inner[name]
    assert inner[last] != value
    inner[last] = value
    forged = msgspec.Raw(msgspec.json.encode(content))
    return changed(record, message=forged) if isinstance(record, Took) else changed(record, value=forged)


def test_replay_diverges_at_the_first_effect_of_a_forged_restored_snapshot(run: RestartedRun) -> None:
    """No actor sent it, but its content is passed on to the state machine."""
    trail = with_kind(run, "RestoredChunk")
    forged = records(trail)
    place = next(place for place, each in enumerate(forged) if _kind(each) == "RestoredChunk")
    forged[place] = _forged(forged[place], "chunk.records", [["v/k", "forged"]])
    divergence = diverging(check_replay(of(trail, forged)))
    assert "LoadChunk" in divergence.expected


def test_replay_diverges_on_missing_save_snapshot_call(run: RestartedRun) -> None:
    trail = with_kind(run, "save_snapshot")
    kept = [each for each in records(trail) if _kind(each) != "save_snapshot"]
    assert "save_snapshot" in diverging(check_replay(of(trail, kept))).expected


# --- a disk that hangs -------------------------------------------------------------------------------------------


def stuck(trail: NodeTrail, call: str) -> list[Record]:
    """Return the trail as if the log store had blocked on its disk after such a call."""
    whole = records(trail)
    end_s = whole[-1].at
    place = max(place for place, each in enumerate(whole) if _kind(each) == call and each.at < end_s - 1.5)
    later = (each for each in whole[place + 1 :] if not (isinstance(each, Took | Did) and each.actor == "log_store"))
    return [*whole[: place + 1], *later]


@pytest.mark.parametrize("call", ["append", "sync"])
def test_replay_accepts_log_store_blocked_on_its_disk(run: RestartedRun, call: str) -> None:
    trail = run.trail("0000")
    assert trail.opened is not None
    assert trail.opened.storage != MEMORY
    assert check_replay(of(trail, stuck(trail, call))).divergence is None
