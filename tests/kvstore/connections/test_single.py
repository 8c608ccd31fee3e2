"""A single simple command takes a fast path through its session, with the same result as the general path."""

import pytest

from kvstore.commands.table import COMMANDS
from kvstore.connections import pipeline
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from messages.kvstore.sizes import PART_BYTES_MAX, call_bytes
from protocol.resp.parser import Limits
from tests.kvstore.commands.reference import request


def outcome(password, *requests):
    session, calls = ClientConnection(id=1, node=StubNode(), password=password), []
    for words in requests:
        session.receive(request(*words))
        started = session.start_single() if session.queued else None
        calls += [started] if started else session.calls()
    return calls, session.outgoing(), session.should_pause_reading


@pytest.mark.parametrize("password", [None, b"secret"])
@pytest.mark.parametrize("before", ["PING", "AUTH secret", "MULTI", "READONLY", "SUBSCRIBE a", "SELECT 3", "HELLO 3"])
@pytest.mark.sweep
def test_single_command_fast_path_equals_the_general_path_for_every_command(password, before, monkeypatch):
    names = [name for name, command in COMMANDS.items() if command.run is not None]
    stories = [(before.split(), [name, *"1" * count], ["GET", "a"]) for name in names for count in range(5)]
    short = [outcome(password, *story) for story in stories]
    monkeypatch.setattr(pipeline, "single_call", lambda *_: None)
    assert short == [outcome(password, *story) for story in stories]


def test_largest_request_that_skips_the_size_check_fits_into_a_peer_message():
    assert call_bytes(("\x01" * Limits().argument_bytes_max,) * pipeline._FEW_ARGUMENTS) <= PART_BYTES_MAX


def test_nothing_is_forwarded_during_the_delay_after_a_failed_login():
    session = ClientConnection(id=1, node=StubNode(), password=b"secret")
    for line in ("AUTH secret", "MULTI", "AUTH wrong", "EXEC"):
        session.receive(request(*line.split()))
        for number, _ in session.calls():
            session.answer(number, "*1\r\n-WRONGPASS\r\n")
    assert session.has_failed_auth
    session.receive(request("GET", "a"))
    assert session.start_single() is None
    assert session.calls() == []
