"""The command `send`, and the words of a request."""

import shlex
from contextlib import ExitStack

import pytest

from simulator.clients.requests import Request
from simulator.manual.any_reply import request_text
from simulator.play.any_request import content_of
from simulator.play.language import CommandError, parse
from simulator.play.real import RealCluster
from simulator.play.session import Session
from tests.simulator.play.sessions import FORGETFUL, new_session, output, output_or_error

ECHO = FORGETFUL.replace(
    'type="ok", MID=request["MID"], value=""',
    'MID=request["MID"], **{"type": "ok", "value": "", **request.get("reply", {})}',
)
"""A replica that stores nothing, and replies with the fields in the request's `reply`."""


@pytest.mark.parametrize("line", ["put firm AT&", "get AT&", "cas a b 'c'&", "send put value=AT&"])
def test_text_that_ends_with_an_unquoted_ampersand_is_refused(line):
    with pytest.raises(CommandError, match="Quote a text"):
        parse(line)


def test_quoted_ampersand_is_stored():
    assert '`get firm`: "AT&"' in output(new_session(), "put firm 'AT&' &", "wait 1", "get firm")
    assert parse("heal&") == ("heal", [], False)


def test_fields_are_text_or_json_and_are_shown_as_typed():
    words = ["é x=a=b", "n:=5", 'list:=["a",null]', "text=5"]
    content = content_of("add", words)
    assert content.fields == {"type": "add", "é x": "a=b", "n": 5, "list": ["a", None], "text": "5"}
    text = request_text(Request(client="0015", asked_at=0, **content._asdict()), None)
    assert shlex.split(text) == ["send", "add", *words]


@pytest.mark.parametrize("line", ["add x", "add =x", "add a=1 a=2", "add MID=1", "add n:=x", "key=a", "''"])
def test_malformed_request_is_refused(line):
    kind, *words = shlex.split(line)
    with pytest.raises(CommandError):
        content_of(kind, words)


def test_send_in_virtual_time_says_what_it_needs():
    assert "--replica" in output_or_error(new_session(), "send delete key=a")


@pytest.mark.processes
@pytest.mark.parametrize(
    ("line", "shown", "wrong", "unjudged"),
    [
        ("""send delete key=a 'reply:={"type":"gone","value":7}'""", '{"type": "gone", "value": 7}', "b", "a"),
        ("send rename key=a to=b", 'ok ""', "", "a b"),
        ("send clear", 'ok ""', "", "a b"),
        ("""send clear 'reply:={"type":"redirect"}' 0""", "NOT EXECUTED", "ab", ""),
    ],
)
def test_any_request_gets_its_reply_and_excuses_only_its_keys(tmp_path, monkeypatch, line, shown, wrong, unjudged):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "echo.py").write_text(ECHO)
    with ExitStack() as stack:
        session = Session(cluster := RealCluster(3, 1, tmp_path, "echo.py", stack))
        assert shown in output(session, "put a 1", "put b 1", line)
        assert "".join(key for key in "ab" if "WRONG REPLY" in output(session, f"get {key}")) == wrong
        checks = {each.name: each for each in cluster.finish()}
    assert [name for name, each in checks.items() if not each.held] == ["history linearizable"] * bool(wrong)
    assert (checks["keys of other requests"].detail.rpartition(": ")[2] if unjudged else "") == unjudged
    assert ("keys of other requests" in checks) == bool(unjudged)
