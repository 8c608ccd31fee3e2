"""The text of requests and of their outcomes."""

import shlex

import pytest

from messages.descriptions import describe_request, outcome_of, request_words

ENVELOPE = {"src": "C001", "dst": "0000", "leader": "FFFF", "MID": "m1"}


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"type": "get", "key": "Größe", "since": 0}, "get Größe"),
        ({"type": "put", "value": "a Pear", "key": ""}, "put '' 'a Pear'"),
        ({"type": "cas", "key": "k", "value": "new", "expected": "old"}, "cas k old new"),
        ({"type": "put", "key": "k", "value": 5}, "put key=k value:=5"),
        ({"type": "delete", "key": "k"}, "delete key=k"),
        ({"type": "query", "name": "Holder"}, "Holder"),
        ({"type": "command", "name": "Take", "arguments": '{"who":"Zoë","n":[1]}', "code": "a"}, "Take who=Zoë n:=[1]"),
        ({"type": "command", "name": "Take", "arguments": "[1"}, "command name=Take arguments=[1"),
    ],
)
def test_request_is_described_as_it_is_typed(fields, text):
    assert describe_request(ENVELOPE | fields) == text
    assert shlex.split(text) == list(request_words(fields))


@pytest.mark.parametrize(
    ("fields", "of_machine", "text"),
    [
        ({"type": "ok", "index": 3}, False, "ok"),
        ({"type": "ok", "result": False}, False, "ok false"),
        ({"type": "ok", "value": ""}, False, 'ok ""'),
        ({"type": "ok", "value": '{"refused":"no"}'}, False, r'ok "{\"refused\":\"no\"}"'),
        ({"type": "ok", "value": '{"result":{"Zoë":[1,2]}}'}, True, 'ok {"Zoë": [1, 2]}'),
        ({"type": "ok", "result": '{"refused":"Ann has it"}'}, True, "refused: Ann has it"),
        ({"type": "ok", "result": '{"error":"KeyError(1)"}'}, True, "error: KeyError(1)"),
        ({"type": "ok", "result": "{"}, True, 'ok "{"'),
        ({"type": "keys", "keys": ["a"]}, False, 'ok {"type": "keys", "keys": ["a"]}'),
        ({"type": "redirect"}, True, "redirect to nobody"),
        ({"type": "fail", "reason": "no such command"}, True, "fail: no such command"),
    ],
)
def test_outcome_is_quoted_as_it_was_sent(fields, of_machine, text):
    assert str(outcome_of(ENVELOPE | fields, of_machine=of_machine)) == text
