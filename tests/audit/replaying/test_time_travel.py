"""Time travel reproduces every actor's state at any point, or says where it had to stop and why."""

from collections.abc import Callable
from dataclasses import replace

import msgspec
import pytest

from actors.state_machine import StateMachine
from audit.reading.files import ReadError
from audit.reading.records import Did, Event, Located, Opened, Took
from audit.reading.trails import NodeTrail
from audit.replaying.points import Cut, cut_at
from audit.replaying.time_travel import ReplicaState, check_states, replay_to
from messages.state_machine import StateMachineMessage
from tests.audit.noted_run import NotedRun
from tests.audit.replaying.plain_states import EMPTY

NODE = "0000"


@pytest.fixture
def trail(run: NotedRun) -> NodeTrail:
    """The trail of a replica with an eventful run."""
    return run.trail(NODE)


def whole(trail: NodeTrail) -> Cut:
    """The point after all records."""
    return Cut(point="end", counts={trail.name: len(trail.records)})


@pytest.mark.sweep
def test_time_travel_debugger_reproduces_all_actors_of_a_replica_at_a_chosen_message_delivery(run: NotedRun) -> None:
    for node, actor, n in list(run.noted)[::25]:
        there = replay_to(run.trail(node), cut_at(run.trails, f"{node}/{actor}/{n}"))
        assert there.stopped is None
        assert there.taken[actor] == n
        for name, taken in there.taken.items():
            if taken and name != "socket_reader":
                assert there.states[name] == run.noted[node, name, taken], (node, actor, n, name)


@pytest.mark.sweep
def test_time_travel_debugger_shows_other_replicas_up_to_their_causal_cut(run: NotedRun) -> None:
    for node, actor, n in list(run.noted)[::100]:
        cut = cut_at(run.trails, f"{node}/{actor}/{n}")
        for trail in run.trails.nodes:
            there = replay_to(trail, cut)
            known = {
                name: run.noted[trail.name, name, taken]
                for name, taken in there.taken.items()
                if taken and name != "socket_reader"
            }
            assert known.items() <= there.states.items()


def test_time_travel_debugger_replays_every_message_delivery_to_reach_the_end(run: NotedRun, trail: NodeTrail) -> None:
    there = replay_to(trail, cut_at(run.trails, "end"))
    assert there.taken == {actor: len(run.deliveries(NODE, actor)) for actor in there.states}
    assert there.stopped is None


def test_time_travel_debugger_shows_initial_states_before_the_first_message_delivery(
    run: NotedRun, trail: NodeTrail
) -> None:
    there = replay_to(trail, cut_at(run.trails, f"{NODE}.jsonl:1"))
    assert set(there.taken.values()) == {0}
    assert there.states["state_machine"] == EMPTY
    assert there.states["election_timer"] == {"alarm": {"due": None, "epoch": 0}, "epoch": 0, "deadline": None}


# --- what cannot be known ---


def with_record(trail: NodeTrail, place: int, change: Callable[[Located], Located]) -> NodeTrail:
    """The same trail, but for one record."""
    records = list(trail.records)
    records[place] = change(records[place])
    return replace(trail, records=records)


def delivery(trail: NodeTrail, actor: str, n: int) -> int:
    """Where it stands."""
    for place, located in enumerate(trail.records):
        match located.record:
            case Took(actor=name, n=number) if (name, number) == (actor, n):
                return place
            case _:
                pass
    raise AssertionError("it is there")


def shed(located: Located) -> Located:
    """Records are missing there, and the replica says so."""
    record = Event(at=1.0, clock=1, node=NODE, event="trail.shed", level="warning", fields={"count": 3})
    return Located(record=record, file=located.file, line=located.line, position=located.position)


def told(located: Located, message: bytes) -> Located:
    """Another message was delivered there."""
    took = located.record
    assert isinstance(took, Took)
    changed = msgspec.structs.replace(took, message=msgspec.Raw(message))
    return msgspec.structs.replace(located, record=changed)


def test_time_travel_debugger_stops_where_the_audit_trail_dropped_records(trail: NodeTrail) -> None:
    there = replay_to(with_record(trail, 50, shed), whole(trail))
    assert there.stopped == f"records are missing from {NODE}.jsonl:51 on: the replica dropped them under load"
    before = sum(isinstance(each.record, Took) for each in trail.records[:50])
    assert sum(there.taken.values()) == before


def test_time_travel_debugger_stops_before_a_damaged_delivery(trail: NodeTrail) -> None:
    place = delivery(trail, "consensus", 9)
    there = replay_to(replace(trail, damaged=frozenset({place})), whole(trail))
    assert there.stopped == f"records are missing or damaged at {NODE}.jsonl:{place + 1}"
    assert there.taken["consensus"] == 8


def test_time_travel_debugger_ignores_damage_outside_deliveries(trail: NodeTrail) -> None:
    others = frozenset(each.position for each in trail.records if isinstance(each.record, Did | Event))
    assert replay_to(replace(trail, damaged=others), whole(trail)).stopped is None


def test_time_travel_debugger_stops_at_a_missing_delivery(trail: NodeTrail) -> None:
    place = delivery(trail, "consensus", 9)
    there = replay_to(replace(trail, records=trail.records[:place] + trail.records[place + 1 :]), whole(trail))
    following = delivery(trail, "consensus", 10)
    assert there.stopped == f"records are missing or damaged at {NODE}.jsonl:{following + 1}"
    assert there.taken["consensus"] == 8


def test_time_travel_debugger_stops_at_an_unknown_message(trail: NodeTrail) -> None:
    place = delivery(trail, "consensus", 9)
    there = replay_to(with_record(trail, place, lambda located: told(located, b"{}")), whole(trail))
    assert there.stopped is not None
    assert there.stopped.startswith(f"{NODE}.jsonl:{place + 1} cannot be decoded: ")
    assert there.taken["consensus"] == 8


def test_time_travel_debugger_stops_where_an_actor_fails(trail: NodeTrail, monkeypatch: pytest.MonkeyPatch) -> None:
    """The state is shown as it was left."""
    right = StateMachine.on_receive

    def fail(machine: StateMachine, message: StateMachineMessage) -> None:
        right(machine, message)
        raise ValueError("enough")

    monkeypatch.setattr(StateMachine, "on_receive", fail)
    there = replay_to(trail, whole(trail))
    place = delivery(trail, "state_machine", 1)
    assert there.stopped == f"state_machine fails at {NODE}.jsonl:{place + 1}: ValueError('enough')"
    assert there.states["state_machine"] != EMPTY


def reopened(trail: NodeTrail, **changes: object) -> NodeTrail:
    """Return a function that changes the trail's first record."""
    assert trail.opened is not None
    return replace(trail, opened=msgspec.convert({**msgspec.to_builtins(trail.opened), **changes}, Opened))


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (lambda trail: replace(trail, opened=None), "the beginning of its trail is missing"),
        (lambda trail: replace(trail, is_complete_from_start=False), "the beginning of its trail is missing"),
        (lambda trail: reopened(trail, level="events"), "its trail, of level 'events', records no messages"),
        (lambda trail: reopened(trail, storage="tape"), "Storage 'tape' cannot be replayed by this version"),
    ],
)
def test_time_travel_debugger_gives_the_reason_for_a_replica_that_cannot_be_replayed(
    trail: NodeTrail, change: Callable[[NodeTrail], NodeTrail], why: str
) -> None:
    assert replay_to(change(trail), whole(trail)) == ReplicaState(
        node=NODE, taken={}, states={}, kept=None, stopped=why
    )


def test_time_travel_debugger_reports_in_one_line_why_no_state_can_be_reconstructed() -> None:
    unknown = [
        ReplicaState(node=name, taken={}, states={}, kept=None, stopped="it has no messages")
        for name in ("0001", "0002")
    ]
    with pytest.raises(ReadError) as error:
        check_states(unknown, [])
    assert str(error.value) == (
        "There is no state to show: the state of 0001 cannot be reconstructed: it has no messages; "
        "the state of 0002 cannot be reconstructed: it has no messages."
    )


def test_time_travel_debugger_reports_an_unknown_actor_in_one_line_that_lists_the_actors() -> None:
    known = ReplicaState(
        node="0001",
        taken={"log_store": 1, "consensus": 1},
        states={"log_store": 1, "consensus": 2},
        kept=None,
        stopped=None,
    )
    check_states([known], ["consensus"])
    with pytest.raises(ReadError, match=r"^There is no actor 'brain'; there are consensus, log_store\.$"):
        check_states([known], ["consensus", "brain"])
