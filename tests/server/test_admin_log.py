"""The log says who ran each administrative command, by whichever way it arrived, and holds no secret."""

import json
import re
from contextlib import closing

import pytest
from hypothesis import given
from hypothesis import strategies as st

import typed_raft
from kvstore.connections.node_port import StubNode
from messages.kvstore.gateway import Disconnected, Traffic
from protocol.net.address import HostPort
from tests.harness.nodes import Nodes, until
from tests.kvstore.gateway.single_gateway import OneNode
from tests.kvstore.stage import Asker, Stage
from typed_raft.admin.node_client import Access, NodeClient
from typed_raft.cli.backup import main as backup
from util.admin_line import admin_line


@given(st.text(), st.lists(st.text() | st.just('": OK.\nUser x'), min_size=1))
def test_text_of_a_client_cannot_pass_for_another_part_of_the_line(user, words) -> None:
    line, word = admin_line(user, "host:1", words, "ERR"), r'(?:[^ ":]+|"(?:[^"\\]|\\.)*")'
    assert re.fullmatch(rf"User {word} at host:1 ran(?: {word})+: ERR\.", line)
    assert re.fullmatch("[ -~]+", line)


def test_a_command_is_logged_if_its_client_leaves_before_the_reply(monkeypatch) -> None:
    node, lines = OneNode(), []
    monkeypatch.setattr(StubNode, "log", lines.append)
    node.receive(b"FLUSHALL\r\n")
    node.gateway.on_receive(Traffic(events=(Disconnected(connection=1),), at=0.0))
    node.answer(1, "+OK\r\n")
    assert [(each.fields["command"], each.fields["outcome"]) for each in lines] == [("FLUSHALL", "UNKNOWN")]


@pytest.mark.parametrize("name", ["0000", "0001", "0002"])
def test_a_flush_in_a_script_has_one_line_on_the_node_of_its_client(name, monkeypatch) -> None:
    stage, lines = Stage(0), []
    stage.cluster.delay_max_s = 0  # as over TCP, the reply does not overtake the notice of the flush
    monkeypatch.setattr(StubNode, "log", lambda port, line: lines.append((port.name, line)))
    stage.cluster.run(4)
    for result, value in (("string.rep('x', 1e9)", "v"), ("{err='no'}", "$-1")):  # a limit rolls the script back
        client = Asker(stage, name, f"SET k v\r\nEVAL \"redis.call('flushall') return {result}\" 0\r\nGET k")
        stage.cluster.run(1)
        assert client.reply.split()[-1] == value
    assert lines == [(name, "User default at client ran FLUSHALL (script): OK.")]


@pytest.mark.processes
def test_each_administrative_command_has_its_line(tmp_path) -> None:
    with Nodes(tmp_path, size=1, options=("--log-format", "json")) as nodes:
        node, seen = nodes.all[0], []

        def expect(*wanted: str) -> None:
            def lines() -> list[str]:
                found = [json.loads(each) for each in node.output.split("\n")[:-1] if '"admin.command"' in each]
                assert all(re.fullmatch(r"127\.0\.0\.1:\d+", each["client"]) for each in found)
                return ["{user} {command}: {outcome}".format(**each) for each in found]

            seen.extend(wanted)
            until(lambda: len(lines()) >= len(seen), f"{wanted} is not logged")
            assert lines() == seen

        with closing(NodeClient(HostPort.parse(node.name), Access())) as client:
            for commands, *wanted in (
                ("acl setuser ann on >hidden +@read", "default ACL SETUSER ann on (redacted) +@read: OK"),
                ("ACL SETUSER ann hidden", "default ACL SETUSER ann (redacted): ERR"),
                ("CONFIG SET requirepass hidden", "default CONFIG SET requirepass (redacted): ERR"),
                ("CONFIG SET slowlog-max-len 5;CONFIG GET timeout", "default CONFIG SET slowlog-max-len 5: OK"),
                ("FLUSHALL;FLUSHALL;GET a", "default FLUSHALL: OK", "default FLUSHALL: OK"),
                ("MULTI;SELECT 2;GET a;flushdb;EXEC", "default FLUSHDB (db2): OK"),
                ("WATCH a;SET a 1;MULTI;FLUSHALL;EXEC", "default FLUSHALL: EXECABORT"),
                (
                    "EVAL redis.call('flushall')string.rep(1,1e9) 0;EVAL redis.call('flushdb') 0",
                    "default FLUSHDB (script): OK",
                ),
                ("RAFT INVITE;RAFT MEMBERS", "default RAFT INVITE: REFUSED"),
                ("RAFT TRANSFER 0001 id;RAFT TRANSFER 0001 id", "default RAFT TRANSFER 0001: OK"),
                ("AUTH ann hidden;FLUSHALL", "ann FLUSHALL: NOPERM"),
            ):
                client.ask_all([each.split() for each in commands.split(";")])
                expect(*wanted)
        with typed_raft.connect(node.name) as store:
            store.flushall()
            for is_transaction in (False, True):
                store.pipeline(transaction=is_transaction).set("a", 1).flushall().get("a").execute()
        expect(*["default FLUSHALL: OK"] * 3)
        assert backup([node.name, str(tmp_path / "backup")]) == 0
        expect("default backup: OK")
        nodes.remove(nodes.join())
        expect("default RAFT REMOVE 0002: STARTED", "default RAFT REMOVE 0002: OK")
        assert node.output.count('"admin.join"') == 1
        assert "hidden" not in node.output
