"""`CONFIG SET timeout` on a real node: it disconnects idle clients, but none that waits for something."""

import socket

import pytest
import redis

from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes


def test_timeout_closes_only_the_idle_client():
    with LocalCluster(1) as cluster, redis.Redis(port=cluster.nodes[0].port, decode_responses=True) as admin:

        def client(request, reply):
            stream = socket.create_connection(("127.0.0.1", cluster.nodes[0].port), timeout=60)
            stream.sendall(request)
            assert reply in stream.recv(1000)
            return stream

        for value, problem in ("-1", "between 0 and"), ("soon", "parsed into an integer"):
            with pytest.raises(redis.ResponseError, match=problem):
                admin.config_set("timeout", value)
        with (
            client(b"PING\r\nBLPOP jobs 0\r\n", b"PONG") as blocked,
            client(b"SUBSCRIBE news\r\n", b"subscribe") as subscriber,
            client(b"PING\r\n", b"PONG") as idle,
        ):
            assert admin.config_get("timeout") == {"timeout": "0"}
            admin.config_set("timeout", 1)
            assert idle.recv(1) == b""
            admin.connection_pool.disconnect()
            assert admin.config_get("timeout") == {"timeout": "1"}
            admin.publish("news", "hello")
            admin.rpush("jobs", "job")
            assert b"hello" in subscriber.recv(1000)
            assert b"job" in blocked.recv(1000)
