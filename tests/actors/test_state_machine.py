"""The state machine applies committed entries in log order, and answers reads from what it has applied."""

import pytest

from messages.entry import no_op
from messages.ids import RequestId, Term
from messages.wire import GetOk
from tests.actors.samples import CLIENT, ME, PEER, put
from tests.actors.state_machine_stage import Machine


@pytest.fixture
def machine() -> Machine:
    return Machine()


def test_state_machine_read_sees_all_entries_applied_before_it(machine: Machine) -> None:
    machine.apply(1, put(1, "a", key="x", value="old"), put(1, "b", key="y", value="other"))
    machine.apply(3, put(1, "c", key="x", value="new"))
    assert machine.read("x", "y") == ["new", "other"]


def test_a_key_that_was_never_written_reads_as_the_empty_string(machine: Machine) -> None:
    assert machine.read("x") == [""]


def test_read_reply_goes_to_its_client_with_its_message_id(machine: Machine) -> None:
    machine.apply(1, put(1, "a", key="x", value="1"))
    machine.read("x")
    assert machine.wire.sent == [GetOk(src=ME, dst=CLIENT, leader=PEER, MID=RequestId("x"), value="1")]


def test_state_machine_applies_a_no_op_by_advancing_its_index_and_changing_nothing_else(machine: Machine) -> None:
    machine.apply(1, put(1, "a", key="x", value="1"), no_op(Term(2)))
    machine.apply(3, put(2, "b", key="y", value="2"))
    assert machine.read("x", "y") == ["1", "2"]


@pytest.mark.parametrize("first", [2, 4])
def test_state_machine_refuses_an_index_that_is_not_the_next(machine: Machine, first: int) -> None:
    machine.apply(1, put(1, "a"), put(1, "b"))
    with pytest.raises(AssertionError, match="do not follow"):
        machine.apply(first, put(1, "c"))


def test_state_machine_expects_index_1_first(machine: Machine) -> None:
    with pytest.raises(AssertionError, match="do not follow"):
        machine.apply(0, put(1, "a"))


def test_state_machine_sends_no_reply_when_it_applies_a_write(machine: Machine) -> None:
    """Consensus replies to a put when it commits."""
    machine.apply(1, put(1, "a"), put(1, "b"))
    assert machine.wire.sent == []


def test_every_read_reply_is_audited_with_the_applied_index(machine: Machine) -> None:
    machine.apply(1, put(1, "a"), put(1, "b"))
    machine.read("k")
    answered = machine.audit.events("request.answered")
    assert [(event["mid"], event["client"], event["answer"], event["index"]) for event in answered] == [
        ("k", CLIENT, "ok", 2)
    ]


def test_state_machine_exposes_its_applied_index_and_values(machine: Machine) -> None:
    assert (machine.actor.last_applied, machine.actor.values) == (0, {})
    machine.apply(1, put(1, "a", key="x", value="1"), no_op(Term(2)))
    assert (machine.actor.last_applied, machine.actor.values) == (2, {"x": "1"})


def test_read_changes_neither_the_applied_index_nor_the_values(machine: Machine) -> None:
    machine.read("x")
    assert (machine.actor.last_applied, machine.actor.values) == (0, {})
