"""`ActorStage` runs one actor on recorded messages, and groups its outputs by receiver."""

import json

import pytest

from audit.decoding.messages import UndecodableError
from audit.replaying.replay import PortCall, SentMessage
from audit.replaying.stage import ActorStage, group_by_receiver
from tests.audit.trails import opened

OPENED = json.dumps(opened(settings={}))
RESET = ("Reset", '{"epoch":1,"since":1.0}')
SAVE = ("SaveHardState", '{"term":4,"voted_for":"0002"}')
APPEND = ("Append", '{"term":4,"after":0,"entries":[{"term":4}],"report":true}')


def test_single_actor_test_harness_groups_outputs_by_receiver() -> None:
    assert ActorStage("log_store", OPENED).take(*SAVE) == {
        "storage": [("save_hard_state", '{"term":4,"voted_for":"0002"}')],
        "consensus": [("HardStateSaved", '{"term":4,"voted_for":"0002","last_log_index":0,"last_log_term":0}')],
    }


def test_single_actor_test_harness_keeps_the_order_of_outputs_for_one_receiver() -> None:
    done: list[SentMessage | PortCall] = [
        SentMessage(to="consensus", type="A", message=b"1"),
        PortCall(port="timer", call="set", value=b"2"),
        SentMessage(to="consensus", type="B", message=b"3"),
    ]
    assert group_by_receiver(done) == {"consensus": [("A", "1"), ("B", "3")], "timer": [("set", "2")]}


def test_single_actor_test_harness_applies_earlier_messages_first() -> None:
    stage = ActorStage("log_store", OPENED, before=(SAVE, APPEND))
    told = stage.take("ReadEntries", '{"peer":"0003","term":4,"first":1,"needed":1,"count_max":9,"bytes_max":9999}')
    read = '{"term":4,"first":1,"entries":[{"term":4,"write":null}]}'
    assert told == {"replicator/0003": [("EntriesRead", read)]}


def test_two_single_actor_test_harnesses_share_no_state() -> None:
    ActorStage("log_store", OPENED).take(*APPEND)
    assert "storage" in ActorStage("log_store", OPENED).take(*APPEND)


def test_single_actor_test_harness_returns_nothing_for_an_ignored_message() -> None:
    assert ActorStage("election_timer", OPENED).take("Rang", '{"epoch":1,"at":2.0}') == {}


def test_single_actor_test_harness_uses_the_recorded_seed() -> None:
    first, again = (ActorStage("election_timer", OPENED).take(*RESET) for _ in range(2))
    assert first == again
    assert first.keys() == {"timer"}


def test_single_actor_test_harness_raises_actor_errors_and_decoding_errors() -> None:
    stage = ActorStage("log_store", OPENED)
    with pytest.raises(AssertionError, match="do not start at the end"):
        stage.take("Append", '{"term":4,"after":9,"entries":[],"report":true}')
    with pytest.raises(UndecodableError, match="unknown message class Prepend"):
        stage.take("Prepend", "{}")
