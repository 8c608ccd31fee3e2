"""The rules that the table of a client's states obeys. `tests/conversations/test_rough.py` plays its rows."""

import pytest

from typed_raft.proxy.lifecycle import ENDED, LINGERING, OPEN, TABLE, Effect, Event, Lifecycle, Peer, State

ROWS = [(state, event, *outcome) for state, events in TABLE.items() for event, outcome in events.items()]


def after(*events: Event) -> Lifecycle:
    life = Lifecycle()
    for event in events:
        life.advance(event)
    return life


def test_client_can_leave_or_be_dropped_in_every_state() -> None:
    assert [state for state in State if not {Event.EOF, Event.LOSS, Event.ABORT} <= set(TABLE[state])] == []


def test_input_that_has_ended_is_never_taken_again_and_its_backlog_is_freed() -> None:
    ended = {LINGERING, ENDED}
    assert [row for row in ROWS if row[0] in ended and row[2] not in ended] == []
    kept = [row[:2] for row in ROWS if row[0] not in ended and row[2] in ended and Effect.DISCARD not in row[3]]
    assert kept == [(OPEN, Event.REJECTION)]  # it precedes all input


def test_effect_that_causes_further_events_comes_last() -> None:
    assert [row for row in ROWS if Effect.END_SESSION in row[3][:-1]] == []


@pytest.mark.parametrize("events", [(Event.EOF, Event.LINGER), (Event.LINGER, Event.EOF)])
def test_connection_does_not_linger_for_a_client_that_has_left(events) -> None:
    assert (after(Event.LINGER).state, after(*events).state) == (LINGERING, ENDED)


def test_late_eof_does_not_bring_back_a_client_that_was_dropped() -> None:
    assert after(Event.ABORT, Event.EOF).peer is Peer.GONE


def test_event_without_a_row_is_an_error_and_changes_nothing() -> None:
    life = after(Event.END)
    with pytest.raises(AssertionError, match="ENDED cannot have the event REJECTION"):
        life.advance(Event.REJECTION)
    assert (life.state, life.peer) == (ENDED, Peer.CONNECTED)
