"""Real nodes after a restart admit no client until the users are confirmed, and `status` says what is missing."""

import base64
import http.client
import socket
from contextlib import closing

import pytest

from tests.harness.nodes import Nodes, free_ports, until
from typed_raft.cli import status


def http_status(port: int, path: str, credentials: str = "") -> int:
    headers = {"Authorization": f"Basic {base64.b64encode(credentials.encode()).decode()}"} if credentials else {}
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path, headers=headers)
        return connection.getresponse().status


@pytest.mark.processes
def test_a_restarted_node_admits_nobody_until_a_leader_has_confirmed_its_users(tmp_path, capsys) -> None:
    with Nodes(tmp_path) as nodes:
        first, second, _ = nodes.all
        with first.endpoint.connect() as client:
            client.execute_command("ACL", "SETUSER", "jürgen", "on", ">his", "+info")
            client.execute_command("ACL", "SETUSER", "default", ">secret")
        for node in nodes.all:
            node.kill()
        (metrics,) = free_ports(1)
        first.start("--metrics", f"127.0.0.1:{metrics}")
        until(lambda: accepts(metrics) and http_status(metrics, "/livez") == 200, "it does not live")
        assert [http_status(metrics, path) for path in ("/metrics", "/live", "/readyz")] == [503] * 3
        until(lambda: status.main([first.name]) == 1 and "no quorum" in capsys.readouterr().out, "no reason")

        with socket.create_connection(("127.0.0.1", first.endpoint.port), timeout=60) as stranger:
            replies = stranger.makefile("rb")
            second.start()
            reply = b"-UNAVAILABLE"
            while reply.startswith(b"-UNAVAILABLE"):
                assert not nodes.failed
                stranger.sendall(b"DBSIZE\r\n")
                reply = replies.readline()
            replies.close()
        assert reply.startswith(b"-NOAUTH")
        assert [http_status(metrics, "/metrics", each) for each in ("", "jürgen:his")] == [401, 200]
        (tmp_path / "password").write_text("his")
        assert status.main([first.name, "--user", "jürgen", "--password-file", str(tmp_path / "password")]) == 0


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
