"""`connect`, with threads and with asyncio, against scripted nodes: failover, timeouts, and the meaning of errors."""

import asyncio
import select
import socket
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from tests.layout import ROOT
from tests.server.certificates import Authority
from tests.typed_raft.client.scripted import CLOSE, ISOLATED, ONE, SILENCE, UNAVAILABLE, UNKNOWN, ScriptedNode
from typed_raft import UnavailableError, UnknownOutcomeError
from typed_raft.client import sharing, sync_adapter
from typed_raft.client.errors import is_transient
from typed_raft.client.failover import time_limit
from typed_raft.launcher.ports import reserved_ports


def test_python_client_skips_dead_frozen_and_isolated_nodes(stage):
    scripts = {"ROLE": SILENCE}, {"ROLE": ISOLATED}, {"AUTH": UNAVAILABLE}, {"INCRBY": ONE}
    with reserved_ports(1) as (dead,):
        store = stage.connect(*scripts, before=[f"127.0.0.1:{dead}"], password="secret", failover_timeout_s=60)
        assert stage(store.incr("n")) == 1
    assert stage.counts("INCRBY") == [0, 0, 0, 1]


def test_client_raises_unavailable_and_sends_nothing_if_no_node_serves(stage):
    store = stage.connect({"ROLE": ISOLATED}, failover_timeout_s=0.2)
    with pytest.raises(UnavailableError, match=r"^UNAVAILABLE no node was available"):
        stage(store.incr("n"))
    assert stage.counts("INCRBY") == [0]


def windows_select(readers, writers, errors, seconds):
    if not (readers or writers or errors):
        raise OSError(10022, "An invalid argument was supplied")
    return select.select(readers, writers, errors, seconds)


def test_client_gets_its_reply_where_there_is_no_poll(stage, monkeypatch):
    monkeypatch.setattr(sync_adapter, "select", SimpleNamespace(select=windows_select))
    assert stage(stage.connect({}, failover_timeout_s=60).set("k", "x" * 5_000_000))


def test_client_pauses_between_attempts_where_select_needs_a_socket(stage, monkeypatch):
    monkeypatch.setattr(sync_adapter, "select", SimpleNamespace(select=windows_select))
    with reserved_ports(1) as (dead,):
        store = stage.connect(before=[f"127.0.0.1:{dead}"], failover_timeout_s=0.3)
        with pytest.raises(UnavailableError, match=r"^UNAVAILABLE no node was available"):
            stage(store.incr("n"))


@pytest.mark.parametrize("stage", [typed_raft.asyncio], ids=["asyncio"], indirect=True)
def test_task_that_looks_for_a_node_does_not_delay_the_timeout_of_another(stage):
    store = stage.connect({"ROLE": ISOLATED}, failover_timeout_s=60)

    async def run() -> None:
        patient = asyncio.create_task(store.incr("n"))
        await asyncio.sleep(0)
        with pytest.raises(UnavailableError), time_limit(0.1):
            await store.incr("n")
        assert patient.cancel()
        await asyncio.wait([patient])

    stage(run())


@pytest.mark.parametrize(
    ("reply", "error"),
    [(UNAVAILABLE, UnavailableError), *((each, UnknownOutcomeError) for each in (UNKNOWN, CLOSE, SILENCE))],
)
def test_python_client_does_not_resend_a_failed_request_and_uses_another_node_for_the_next(stage, reply, error):
    store = stage.connect({"INCRBY": reply}, {"INCRBY": ONE})
    stage(store.ping())
    limit_s = 0.1 if reply is SILENCE else 60
    with pytest.raises(error), time_limit(limit_s):
        stage(store.incr("n"))
    assert stage(store.incr("n")) == 1
    assert stage.counts("INCRBY") == [1, 1]


@pytest.mark.parametrize(
    ("first", "second", "error"),
    [
        (UNAVAILABLE, UNAVAILABLE, UnavailableError),
        (UNAVAILABLE, ONE, UnknownOutcomeError),
        (ONE, UNAVAILABLE, UnknownOutcomeError),
        (b"-ERR no integer\r\n", UNKNOWN, UnknownOutcomeError),
        (UNAVAILABLE, CLOSE, UnknownOutcomeError),
        (ONE, b"-OOM full\r\n", redis.exceptions.OutOfMemoryError),
    ],
)
def test_python_client_reports_a_pipeline_as_unavailable_only_if_none_of_it_has_executed(stage, first, second, error):
    store = stage.connect({"INCRBY a": first, "INCRBY b": second})
    with pytest.raises(error):
        stage(store.pipeline(transaction=False).incr("a").incr("b").execute())


@pytest.mark.parametrize(
    ("reply", "error"), [(UNAVAILABLE, UnavailableError), (UNKNOWN, UnknownOutcomeError), (CLOSE, UnknownOutcomeError)]
)
def test_python_client_does_not_retry_a_watched_transaction(stage, reply, error):
    def increment(pipeline):
        assert sum(stage.counts("EXEC")) == 0
        pipeline.multi()
        pipeline.incr("n")

    store = stage.connect({"EXEC": reply})
    with pytest.raises(error):
        stage(store.transaction(increment, "n"))


def test_python_client_lets_a_blocking_command_outlast_its_timeout(stage):
    def late():
        threading.Event().wait(0.3)
        return b"*2\r\n+jobs\r\n+1\r\n"

    store = stage.connect({"BLPOP": late}, timeout_s=0.1)
    assert list(stage(store.blpop(["jobs"], 60))) == [b"jobs", b"1"]
    assert list(stage(store.pipeline(transaction=False).blpop(["jobs"], 0).execute())[0]) == [b"jobs", b"1"]


def test_python_client_reports_a_wrong_password_at_once(stage):
    store = stage.connect({"AUTH": b"-WRONGPASS invalid username-password pair\r\n"}, {}, password="wrong")
    with pytest.raises(redis.AuthenticationError):
        stage(store.ping())


@pytest.mark.parametrize("addresses", [[], "db1", "db1:port", "redis://db1:7001", ("db1", 7001), ["db1:70000"]])
def test_python_client_rejects_an_invalid_address(addresses):
    with pytest.raises(ValueError, match="address"):
        typed_raft.connect(addresses)


def test_python_client_refuses_options_and_clients_that_would_break_the_guarantees():
    with pytest.raises(TypeError, match="could execute twice"):
        typed_raft.connect("127.0.0.1:7001", retry_on_timeout=True)
    with pytest.raises(TypeError, match=r"typed_raft\.connect"):
        typed_raft.Lock(typed_raft.asyncio.connect("127.0.0.1:7001"), "name")
    with pytest.raises(ValueError, match="ttl_s"):
        typed_raft.Lock(typed_raft.connect("[::1]:7001"), "name", ttl_s=0.1)


@pytest.mark.processes
@pytest.mark.parametrize("use", ["from typed_raft import connect", "import typed_raft.asyncio"])
def test_python_client_reports_missing_redis_package_with_the_install_command(use):
    program = f"import sys; sys.modules['redis'] = None; {use}"
    ended = subprocess.run([sys.executable, "-c", program], cwd=ROOT, text=True, capture_output=True, check=False)
    assert 'pip install "redis>=6,<8.3"' in ended.stderr.splitlines()[-1]


@pytest.mark.parametrize("connect", [typed_raft.connect, typed_raft.asyncio.connect])
def test_python_client_reports_a_missing_ca_file_at_once(connect, tmp_path) -> None:
    with pytest.raises(FileNotFoundError, match="missing"):
        connect("127.0.0.1:1", ssl=True, ssl_ca_certs=tmp_path / "missing.pem")


def connect_with_tls(stage, tmp_path, *are_trusted: bool):
    """Connect to TLS nodes, each with a certificate from the client's CA or from another one."""
    files = {
        is_trusted: Authority(name).directory(tmp_path / name, names=("localhost",))
        for is_trusted, name in ((True, "ours"), (False, "other"))
    }
    for is_trusted in are_trusted:
        stage.nodes.append(node := ScriptedNode({"INCRBY": ONE, "OCALL": b"$1\r\n7\r\n"}))
        node.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        node.tls.load_cert_chain(files[is_trusted] / "node.pem", files[is_trusted] / "node.key")
    addresses = [("localhost", node.server_address[1]) for node in stage.nodes]
    options = {"ssl": True, "ssl_ca_certs": str(files[True] / "authority.pem"), "failover_timeout_s": 60}
    stage.stores.append(stage.module.connect(addresses, protocol=2, **options))
    return stage.stores[-1]


def test_python_client_reports_a_wrong_ca_file_as_soon_as_every_node_has_failed_verification(stage, tmp_path):
    store = connect_with_tls(stage, tmp_path, False, False)
    with pytest.raises(UnavailableError, match=r"check ssl_ca_certs .*certificate was rejected") as raised:
        stage(store.incr("n"))
    assert not is_transient(raised.value), "a lock or a watch would retry for ever"


@pytest.mark.parametrize("stage", [typed_raft], ids=["threads"], indirect=True)
def test_object_call_shares_a_connection_with_tls(stage, tmp_path, monkeypatch):
    monkeypatch.setattr(sharing, "ALONE_MAX", 0)
    store = connect_with_tls(stage, tmp_path, True)
    with ThreadPoolExecutor(1) as threads:
        assert threads.submit(store.execute_command, "OCALL", b"k", b"m", b"{}", NEVER_DECODE=True).result() == b"7"
    assert "HELLO" in stage.nodes[0].received, "only a shared connection sends it"


@pytest.mark.parametrize("stage", [typed_raft], ids=["threads"], indirect=True)
def test_python_client_leaves_a_node_where_the_socket_class_is_only_a_wrapper_as_with_eventlet(stage, monkeypatch):
    monkeypatch.setattr(sync_adapter, "socket", SimpleNamespace(socket=object, SHUT_RDWR=socket.SHUT_RDWR))
    assert stage(stage.connect({"ROLE": ISOLATED}, {"INCRBY": ONE}, failover_timeout_s=60).incr("n")) == 1


def test_python_client_skips_a_single_node_with_an_untrusted_certificate(stage, tmp_path):
    assert stage(connect_with_tls(stage, tmp_path, False, True).incr("n")) == 1
    assert stage.counts("INCRBY") == [0, 1]
