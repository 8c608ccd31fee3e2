"""Where a replay ends: at an invalid record, at a failure, or at missing records."""

from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest
from msgspec.structs import replace as changed

from audit.reading.directory import read
from audit.reading.records import Did, Record, Took
from audit.reading.trails import NodeTrail
from audit.replaying.comparison import check_replay
from tests.audit import stories
from tests.audit.replaying.altered import (
    diverging,
    event,
    is_done,
    is_told,
    last,
    of,
    of_a_leader,
    place_of,
    records,
    took,
)

RINGS: Final = b'{"epoch":1,"at":0.0}'


@pytest.fixture(scope="module")
def trail(tmp_path_factory: pytest.TempPathFactory) -> NodeTrail:
    return of_a_leader(tmp_path_factory.mktemp("run"))


# --- what cannot be ---------------------------------------------------------------------------------------------


def test_replay_diverges_on_skipped_delivery_number_unless_a_gap_is_known(trail: NodeTrail) -> None:
    kept = records(trail)
    place = place_of(trail, lambda record: isinstance(record, Took))
    gone = kept.pop(place)
    assert isinstance(gone, Took)
    divergence = diverging(check_replay(of(trail, kept, has_gaps=False)))
    following = divergence.at.record
    assert isinstance(following, Took)
    assert (following.actor, following.n) == (gone.actor, gone.n + 1)
    stopped = check_replay(of(trail, kept, has_gaps=True))
    assert stopped.divergence is None
    assert stopped.stopped == f"records are missing before {divergence.at.place}"


def test_replay_diverges_on_delivery_to_an_unknown_actor(trail: NodeTrail) -> None:
    stranger = changed(last(trail, "state_machine"), actor="oracle", n=1)
    divergence = diverging(check_replay(of(trail, [*records(trail), stranger])))
    assert divergence.got == "no actor named 'oracle'"


def test_replay_diverges_on_undecodable_message(trail: NodeTrail) -> None:
    rang = took(trail, "election_timer", "Rang", b'{"epoch":"one"}')
    divergence = diverging(check_replay(of(trail, [*records(trail), rang])))
    assert divergence.got.startswith("none: Expected `int`, got `str`")
    assert divergence.guilty.startswith("election_timer of ")


# --- failures ---------------------------------------------------------------------------------------------------


def failing(trail: NodeTrail) -> list[Record]:
    """The trail, and then a message that Consensus does not handle."""
    return [*records(trail), took(trail, "consensus", "Rang", RINGS)]


def test_replay_accepts_reproduced_actor_failure(trail: NodeTrail) -> None:
    failed = event(trail, "node.failed", error="AssertionError()", handling=["consensus", 1])
    result = check_replay(of(trail, [*failing(trail), failed]))
    assert result.divergence is None
    assert result.stopped == "the replay reproduces its failure"
    assert result.failure is not None
    assert result.failure.at is not None
    n = last(trail, "consensus").n + 1
    assert str(result.failure).startswith(
        f"{trail.name} failed, handling delivery {n} of consensus (TimerFired): AssertionError"
    )
    assert str(result.failure).endswith(f"({result.failure.at.place})")


def test_replay_finds_an_actor_failure_that_the_audit_trail_did_not_record(trail: NodeTrail) -> None:
    result = check_replay(of(trail, failing(trail)))
    assert result.divergence is None
    assert result.failure is not None
    assert result.failure.at is None


def test_replay_diverges_on_audit_trail_that_continues_after_a_failing_delivery(trail: NodeTrail) -> None:
    more = failing(trail)
    before = more[-1]
    assert isinstance(before, Took)
    divergence = diverging(check_replay(of(trail, [*more, changed(before, n=before.n + 1)])))
    assert divergence.guilty.endswith("(TimerFired)")
    assert divergence.got == "it keeps running"


def test_replay_blames_the_actor_whose_recorded_failure_does_not_reproduce(trail: NodeTrail) -> None:
    stopped = last(trail, "log_store")
    failed = event(trail, "node.failed", error="AssertionError('gap')", handling=["log_store", stopped.n])
    result = check_replay(of(trail, [*records(trail), failed]))
    divergence = diverging(result)
    assert divergence.guilty == f"log_store of {trail.name}, delivery {stopped.n} ({stopped.type})"
    assert (divergence.expected, divergence.got) == ("no actor fails", "one fails with AssertionError('gap')")
    assert result.failure is not None


def test_replay_blames_no_actor_for_a_recorded_failure_that_names_no_delivery(trail: NodeTrail) -> None:
    failed = event(trail, "node.failed", error="OSError(28)")
    divergence = diverging(check_replay(of(trail, [*records(trail), failed])))
    assert divergence.guilty == f"an invalid record of {trail.name}"


# --- what cannot be run again -----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "sentence"),
    [
        ("trail.shed", "records are missing from {} on: the replica dropped them under load"),
        ("trail.unwritable", "the record at {} could not be written"),
    ],
)
def test_replay_stops_at_a_recorded_gap(name: str, sentence: str, trail: NodeTrail) -> None:
    whole = records(trail)
    result = check_replay(of(trail, [*whole[:100], event(trail, name, count=3), *whole[110:]], has_gaps=True))
    assert result.divergence is None
    assert result.stopped == sentence.format(f"{trail.node}.jsonl:101")
    assert result.replayed == sum(isinstance(record, Took | Did) for record in whole[:100])


def test_replay_stops_at_a_damaged_record(trail: NodeTrail) -> None:
    result = check_replay(replace(of(trail, records(trail)), damaged=frozenset({50})))
    assert result.stopped == f"the record at {trail.node}.jsonl:51 is damaged"


def test_replay_stops_at_an_unreadable_line(trail: NodeTrail) -> None:
    """The line may have held a port call, so no actor is blamed for its absence."""
    place = place_of(trail, is_done)
    whole = of(trail, records(trail)).records
    rest = [changed(each, position=each.position - 1) for each in whole[place + 1 :]]
    result = check_replay(replace(trail, records=[*whole[:place], *rest], has_gaps=True))
    assert result.divergence is None
    assert result.stopped == f"the records before {trail.node}.jsonl:{place + 2} cannot be read"


def test_replay_stops_at_a_missing_audit_trail_part(trail: NodeTrail) -> None:
    opened = trail.opened
    assert opened is not None
    result = check_replay(of(trail, [*records(trail)[:50], changed(opened, part=3)]))
    assert result.stopped == f"a part before {trail.node}.jsonl:51 is missing"


def test_audit_trail_without_its_beginning_is_not_replayed(trail: NodeTrail) -> None:
    result = check_replay(replace(trail, is_complete_from_start=False))
    assert (result.replayed, result.stopped) == (0, "its beginning is missing")


@pytest.mark.parametrize(
    ("others", "sentence"),
    [
        ({"level": "events"}, "its trail is of level 'events', which records no messages"),
        ({"storage": "stone"}, "Storage 'stone' cannot be replayed by this version."),
        ({"settings": {"patience_ms": 5}}, "The recorded settings are incompatible with this version: "),
    ],
)
def test_audit_trail_unsupported_by_this_version_is_not_replayed(
    others: dict[str, object], sentence: str, trail: NodeTrail
) -> None:
    opened = trail.opened
    assert opened is not None
    result = check_replay(replace(trail, opened=changed(opened, **others)))
    assert result.replayed == 0
    assert result.stopped is not None
    assert result.stopped.startswith(sentence)


def test_audit_reports_a_recorded_failure_even_if_replay_is_impossible(trail: NodeTrail) -> None:
    failed = event(trail, "node.failed", error="AssertionError()")
    result = check_replay(of(trail, [*records(trail), failed], is_complete_from_start=False))
    assert result.failure is not None


# --- what is never taken ----------------------------------------------------------------------------------------


def silenced(trail: NodeTrail, actor: str, from_s: float) -> list[Record]:
    """The trail without what `actor` took from then on, and did for it; its last message before is taken."""
    return [
        record
        for record in records(trail)
        if not (isinstance(record, Took | Did) and record.actor == actor and record.at >= from_s)
    ]


def test_replay_diverges_on_idle_in_memory_log_store_with_pending_messages(tmp_path: Path) -> None:
    """This is a follower, whose log store acknowledges to the leader and reports to no local actor."""
    stories.short(tmp_path)
    follower = min(read(tmp_path).nodes, key=lambda node: len(node.records))
    appends = [each.at for each in records(follower) if is_told(each) and each.type == "Append"]
    begins_s = max(at for at in appends if at < follower.records[-1].record.at - 1.2)
    divergence = diverging(check_replay(of(follower, silenced(follower, "log_store", begins_s))))
    assert divergence.got == "log_store is idle and never received it"


def test_replay_diverges_on_actor_that_stops_receiving_its_messages(trail: NodeTrail) -> None:
    divergence = diverging(check_replay(of(trail, silenced(trail, "state_machine", 0.0))))
    assert divergence.guilty.startswith(f"consensus of {trail.name}, delivery ")
    assert " sends state_machine Apply " in divergence.expected
    assert divergence.got == "state_machine is idle and never received it"


def test_replay_accepts_briefly_idle_actor_with_pending_messages(trail: NodeTrail) -> None:
    applies = [each.at for each in records(trail) if is_told(each) and each.type == "Apply"]
    begins_s = next(at for at in applies if at > applies[-1] - 0.9)
    kept = silenced(trail, "state_machine", begins_s)
    kept = [each for each in kept if each.at <= begins_s + 0.9]
    assert check_replay(of(trail, kept)).divergence is None


def test_replay_accepts_pending_messages_of_a_replica_paused_until_its_end(trail: NodeTrail) -> None:
    """The replica was paused, and exited as soon as it resumed."""
    applies = [each.at for each in records(trail) if is_told(each) and each.type == "Apply"]
    kept = [each for each in silenced(trail, "state_machine", applies[0]) if each.at <= applies[0] + 0.6]
    end = event(trail, "node.stopped", signal="SIGTERM")
    kept.append(changed(end, at=kept[-1].at + 5.0))
    assert check_replay(of(trail, kept)).divergence is None


def test_replay_accepts_backlog_of_a_busy_actor(trail: NodeTrail) -> None:
    """The actor is still handling old messages, one after another."""
    backlog = [each for each in records(trail) if isinstance(each, Took) and each.actor == "state_machine"]
    kept = silenced(trail, "state_machine", 0.0)
    end_s = kept[-1].at
    assert end_s > backlog[1].at + 1.5
    assert check_replay(of(trail, [*kept, changed(backlog[0], at=end_s)])).divergence is None
