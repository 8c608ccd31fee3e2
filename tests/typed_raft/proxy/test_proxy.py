"""`typed-raft proxy` as a process, with real nodes and unmodified redis-py."""

import os
import re
import resource
import signal
import socket
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import redis

from client_failover.frames import encode
from protocol.resp import circuits
from server.net.clients import ClientLimits
from tests.layout import ROOT
from tests.server.certificates import Authority
from tests.typed_raft.proxy.real_proxy import HANG_S, client_of, get, wait_until
from typed_raft.cli import proxy as proxy_command
from typed_raft.launcher.ports import free_ports
from typed_raft.testing import LocalCluster, LocalProxy

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def single():
    with LocalCluster(1) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def proxy(single):
    with LocalProxy(single.addresses) as proxy:
        yield proxy


def exchange(proxy, data: bytes) -> bytes:
    """Send bytes, close the sending side, and return all that arrives."""
    with socket.create_connection((proxy.host, proxy.port), timeout=HANG_S) as stream:
        stream.sendall(data)
        stream.shutdown(socket.SHUT_WR)
        return stream.makefile("rb").read()


def test_proxy_loses_and_repeats_no_increment_or_message_while_each_node_is_killed_frozen_or_stopped() -> None:
    with LocalCluster(3) as cluster, LocalProxy(cluster.addresses[:1], ("--timeout", "120s")) as proxy:
        subscriber = client_of(proxy).pubsub(ignore_subscribe_messages=True)
        subscriber.subscribe("counts")
        subscriber.get_message(timeout=HANG_S)
        counts, is_over = [], threading.Event()

        def count() -> None:
            with client_of(proxy) as store:
                while not is_over.is_set():
                    counts.append(store.incr("n"))
                    store.publish("counts", counts[-1])

        with ThreadPoolExecutor() as pool:
            counting = pool.submit(count)
            try:
                for node, fault in zip(cluster.nodes, ("kill", "pause", "stop"), strict=True):
                    for step in (lambda: None, getattr(node, fault)):
                        step()
                        wait_until(lambda before=len(counts): len(counts) > before + 20 or counting.done())  # noqa: B008
                    (node.resume if fault == "pause" else node.restart)()
                    cluster.wait_until_serving()
            finally:
                is_over.set()
            counting.result()
        assert counts == list(range(1, len(counts) + 1))
        assert [int(subscriber.get_message(timeout=HANG_S)["data"]) for _ in counts] == counts
        subscriber.close()


def test_proxy_answers_inline_commands_and_a_half_closed_connection(proxy) -> None:
    assert exchange(proxy, b"set a 1\nINCR a\r\nGET a\r\n") == b"+OK\r\n:2\r\n$1\r\n2\r\n"


def test_proxy_sends_a_protocol_error_after_the_earlier_replies_and_closes_the_connection(proxy) -> None:
    replies = exchange(proxy, b"PING\r\n*1\r\n$x\r\nPING\r\n")
    assert replies == b"+PONG\r\n-ERR Protocol error: invalid bulk length\r\n"


def test_clients_cannot_discover_the_nodes_behind_the_proxy(proxy) -> None:
    replies = exchange(proxy, b"cluster SLOTS\r\nSENTINEL masters\r\nROLE\r\n").splitlines()
    assert (b"cluster support disabled" in replies[0], replies[1][:4], replies[4]) == (True, b"-ERR", b"master")


def test_proxy_stores_and_pops_the_largest_value_as_the_first_request(proxy) -> None:
    value = bytes(range(256)) * 32_768
    request = b"*3\r\n$5\r\nLPUSH\r\n$3\r\nbig\r\n$%d\r\n%s\r\n" % (len(value), value)
    assert exchange(proxy, request) == b":1\r\n"
    with client_of(proxy) as store:
        assert store.brpop(["big"]) == (b"big", value)


def test_proxy_client_that_sends_too_large_a_value_can_read_the_error_reply(proxy) -> None:
    with client_of(proxy) as store, pytest.raises(redis.ResponseError, match="Protocol error"):
        store.set("huge", b"x" * 20_000_000)


def test_proxy_does_not_deadlock_on_a_pipeline_that_is_sent_whole_before_any_read(proxy) -> None:
    with client_of(proxy) as store:
        pipeline = store.pipeline(transaction=False)
        for _ in range(300):
            pipeline.echo("x" * 50_000)
        assert len(pipeline.execute()) == 300


def test_proxy_client_that_disconnects_while_blocked_takes_no_element(single, proxy) -> None:
    with redis.Redis(single.nodes[0].host, single.nodes[0].port) as direct:
        with socket.create_connection((proxy.host, proxy.port)) as stream:
            stream.sendall(b"BLPOP abandoned 0\r\n")
            wait_until(lambda: direct.info("clients")["blocked_clients"] == 1)
        wait_until(lambda: direct.info("clients")["blocked_clients"] == 0)
        assert (direct.rpush("abandoned", "a"), direct.llen("abandoned")) == (1, 1)


def test_proxy_closes_a_client_that_never_reads_at_the_buffer_limit_and_serves_the_others(single) -> None:
    with LocalProxy(single.addresses, ("--buffers", "5")) as proxy, client_of(proxy) as store:
        store.set("page", "x" * 100_000)
        with socket.create_connection((proxy.host, proxy.port), HANG_S) as stream, pytest.raises(ConnectionError):
            stream.sendall(b"GET page\r\n" * 5_000_000)
        assert (store.strlen("page"), "--buffers" in proxy.log) == (100_000, True)


def test_metrics_of_a_node_and_of_the_proxy_accept_the_allowed_host_names() -> None:
    ports = free_ports(2)
    for_node, for_proxy = (("--metrics", f"127.0.0.1:{port}", "--metrics-hosts", "a, Ops.example") for port in ports)
    with LocalCluster(1, options=for_node) as cluster, LocalProxy(cluster.addresses, for_proxy):
        for port in ports:
            wait_until(lambda port=port: get(port, "/readyz")[0] == 200)
            assert [get(port, "/metrics", Host=host)[0] for host in ("ops.example:443", "other")] == [200, 403]


def test_every_metric_of_the_proxy_is_documented(single) -> None:
    (port,) = free_ports(1)
    with LocalProxy(single.addresses, ("--metrics", f"127.0.0.1:{port}")):
        wait_until(lambda: get(port, "/readyz")[0] == 200)
        names = re.findall(r"^typed_raft_proxy_(\w+)", get(port, "/metrics")[1], re.MULTILINE)
    page = (ROOT / "docs" / "monitoring-reference.md").read_text(encoding="utf-8")
    assert "failovers_total" in names
    assert [name for name in names if f"`proxy_{name}`" not in page] == []


def test_proxy_finishes_an_open_transaction_on_sigterm_and_removes_its_unix_socket(single, tmp_path_factory) -> None:
    path, (port,) = tmp_path_factory.mktemp("s") / "s", free_ports(1)
    options = ("--socket", str(path), "--socket-mode", "600", "--metrics", f"127.0.0.1:{port}")
    with LocalProxy(single.addresses, options) as proxy, socket.socket(socket.AF_UNIX) as stream:
        stream.connect(str(path))
        replies = stream.makefile("rb")
        stream.sendall(b"MULTI\r\nINCR drained\r\n")
        assert [replies.readline(), replies.readline()] == [b"+OK\r\n", b"+QUEUED\r\n"]
        wait_until(lambda: get(port, "/readyz")[0] == 200)
        assert ("proxy_requests_total 2.0" in get(port, "/metrics")[1], path.stat().st_mode & 0o777) == (True, 0o600)
        with ThreadPoolExecutor() as pool:
            stopping = pool.submit(proxy.stop)
            wait_until(lambda: get(port, "/readyz") == (503, "the proxy is stopping\n"))
            stream.sendall(b"EXEC\r\n")
            assert (replies.read(), stopping.result(), path.exists()) == (b"*1\r\n:1\r\n", 0, False)
        replies.close()


@contextmanager
def serving(*arguments: str, passed: socket.socket | None = None):
    """Run a proxy, with a socket passed as systemd does, and stop it with SIGTERM."""
    command = (sys.executable, "-m", "typed_raft", "proxy", *arguments)
    if passed is not None:
        command = ("sh", "-c", 'LISTEN_PID=$$ LISTEN_FDS=1 exec "$@" 3<&0 </dev/null', "sh", *command)
    with subprocess.Popen(command, stdin=passed, stderr=subprocess.PIPE, text=True, cwd=ROOT) as process:
        try:
            while "serves clients" not in (line := process.stderr.readline()):
                assert line
            yield process, line
        finally:
            process.terminate()
        assert process.wait(HANG_S) == 0


@pytest.mark.parametrize("family", [socket.AF_INET, socket.AF_UNIX])
def test_client_of_an_activated_socket_waits_for_the_next_proxy(single, tmp_path_factory, family) -> None:
    place = ("127.0.0.1", 0) if family == socket.AF_INET else str(tmp_path_factory.mktemp("s") / "s")
    with socket.create_server(place, family=family) as listener:
        name = listener.getsockname()
        same = ("--listen", f"localhost:{name[1]}") if family == socket.AF_INET else ("--socket", name)
        for options in ((), same):
            with socket.socket(family) as client:
                client.connect(name)
                client.sendall(b"PING\r\n")
                with serving(single.addresses[0], *options, passed=listener) as (_, line):
                    assert (client.recv(100), " and " in line, ":6379." in line) == (b"+PONG\r\n", False, False)
                    client.close()


@pytest.mark.skipif(sys.platform != "linux", reason="the handover needs abstract sockets")
def test_successor_takes_over_all_sockets_of_a_running_proxy(single, tmp_path_factory) -> None:
    path, (port, metrics) = tmp_path_factory.mktemp("s") / "s", free_ports(2)
    options = ("--listen", f"127.0.0.1:{port}", "--socket", str(path), "--metrics", f"127.0.0.1:{metrics}")
    with serving(single.addresses[0], *options) as (old, _), serving(single.addresses[0], *options):
        for _ in range(20):
            with redis.Redis(port=port, retry=None) as tcp:
                tcp.ping()
        assert "proxy_connections_total 20.0" in get(metrics, "/metrics")[1]
        old.terminate()
        assert (old.wait(HANG_S), get(metrics, "/livez")[0]) == (0, 200)
        with redis.Redis(port=port, retry=None) as tcp, redis.Redis(unix_socket_path=str(path), retry=None) as unix:
            assert (tcp.ping(), unix.ping()) == (True, True)
    assert not path.exists()


@pytest.mark.skipif(sys.platform != "linux", reason="the handover needs abstract sockets")
def test_stopping_proxy_leaves_the_probes_to_its_successor(single) -> None:
    port, metrics = free_ports(2)
    options = (single.addresses[0], "--listen", f"127.0.0.1:{port}", "--metrics", f"127.0.0.1:{metrics}")
    with serving(*options) as (old, _), socket.create_connection(("127.0.0.1", port)) as client:
        client.sendall(b"MULTI\r\n")
        assert client.recv(100) == b"+OK\r\n"
        with serving(*options) as (new, _):
            old.terminate()
            assert any("Stopping" in line for line in old.stderr)
            wait_until(lambda: get(metrics, "/readyz")[0] == 200)
            assert {get(metrics, "/readyz")[0] for _ in range(30)} == {200}
            client.close()
            assert (old.wait(HANG_S), new.poll()) == (0, None)


@pytest.mark.skipif(sys.platform != "linux", reason="the handover needs abstract sockets")
def test_successor_that_cannot_reach_the_cluster_exits_and_changes_nothing(single, tmp_path_factory) -> None:
    path = tmp_path_factory.mktemp("s") / "s"
    authority = Authority().directory(path.parent / "tls") / "authority.pem"
    options = (single.addresses[0], "--socket", str(path))
    wrong = ("--tls", str(authority), "--timeout", "1s", "--socket-mode", "600")
    with serving(*options), redis.Redis(unix_socket_path=str(path), retry=None) as client:
        command = (sys.executable, "-m", "typed_raft", "proxy", *options, *wrong)
        new = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, check=False, timeout=HANG_S)
        assert (new.returncode, "serves clients" in new.stderr, "keeps all clients" in new.stderr) == (2, False, True)
        assert (client.ping(), path.stat().st_mode & 0o777) == (True, 0o660)


@pytest.mark.skipif(sys.platform != "linux", reason="it changes the limit of another process")
def test_proxy_without_file_descriptors_logs_that_and_accepts_later(single) -> None:
    with LocalProxy(single.addresses) as proxy:
        wait_until(lambda: "Clients use the node" in proxy.log)
        limits = resource.prlimit(proxy.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(proxy.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        with socket.create_connection((proxy.host, proxy.port), HANG_S) as client:
            wait_until(lambda: "raise `ulimit -n`" in proxy.log)
            resource.prlimit(proxy.pid, resource.RLIMIT_NOFILE, limits)
            client.sendall(b"PING\r\n")
            assert client.recv(100) == b"+PONG\r\n"


def test_stopping_proxy_does_not_wait_for_an_idle_tls_client(single, tmp_path) -> None:
    (port,), folder = free_ports(1), Authority().directory(tmp_path / "tls")
    with (
        serving(single.addresses[0], "--listen", f"127.0.0.1:{port}", "--listen-tls", str(folder)) as (proxy, _),
        redis.Redis(port=port, ssl=True, ssl_cert_reqs="none") as client,
    ):
        client.ping()
        proxy.terminate()
        assert "did not finish" not in proxy.stderr.read()


def test_proxy_shuts_down_gracefully_on_sighup_as_on_sigterm(single) -> None:
    with LocalProxy(single.addresses) as proxy:
        os.kill(proxy.pid, signal.SIGHUP)
        wait_until(lambda: "Stopping: finishing the requests" in proxy.log)


def test_proxy_that_is_stopped_without_any_node_does_not_wait_to_free_the_session_of_an_idle_client() -> None:
    with LocalCluster(1) as cluster, LocalProxy(cluster.addresses) as proxy, client_of(proxy) as client:
        client.incr("a")
        cluster.leader().kill()
        assert proxy.stop() == 0
        assert "Stopping: finishing the requests of 1 client." in proxy.log
        assert "did not finish" not in proxy.log


def test_proxy_reports_an_unreachable_cluster_in_its_log_and_its_readiness_probe() -> None:
    node, port = free_ports(2)
    with LocalProxy([f"127.0.0.1:{node}"], ("--timeout", "1s", "--metrics", f"127.0.0.1:{port}")) as proxy:
        reason = f"127.0.0.1:{node}: connection refused"
        assert exchange(proxy, b"INCR a\r\n").startswith(b"-LOADING no node was available for 1 s")
        wait_until(lambda: f"no node was available for 1 s ({reason})" in proxy.log)
        assert (get(port, "/readyz"), get(port, "/livez")[0]) == ((503, f"{reason}\n"), 200)


def test_proxy_passes_logins_through_over_tls_and_its_own_password_grants_clients_nothing(tmp_path) -> None:
    certificates = Authority().directory(tmp_path / "tls", names=("localhost",))
    (tmp_path / "password").write_text("secret\n")
    options = ("--listen-tls", str(certificates), "--password-file", str(tmp_path / "password"))
    with LocalCluster(1, password="secret") as cluster, LocalProxy(cluster.addresses, options) as proxy:

        def connect(**login):
            tls = {"ssl": True, "ssl_ca_certs": certificates / "authority.pem"}
            return redis.Redis("localhost", proxy.port, retry=None, **tls, **login)

        with connect() as stranger, pytest.raises(redis.AuthenticationError):
            stranger.get("a")
        with connect(password="secret") as admin:
            admin.execute_command("ACL SETUSER ann on >pw ~ann:* +incrby")
        with connect(username="ann", password="pw") as ann:
            assert ann.incr("ann:n") == 1
            with pytest.raises(redis.exceptions.NoPermissionError):
                ann.incr("bob:n")


def test_node_with_a_password_serves_many_circuits_that_log_in_at_once() -> None:
    numbers, parser, replies = range(200), circuits.FrameParser(1000), []
    with LocalCluster(1, password="secret") as cluster:
        node = cluster.nodes[0]
        with socket.create_connection((node.host, node.port), timeout=HANG_S) as carrier:
            carrier.sendall(encode(["SESSION", "MULTIPLEX", "t" * 32]))
            assert carrier.recv(100) == circuits.ACCEPTED.encode()
            login = encode(["AUTH", "secret"])
            carrier.sendall(
                b"".join(circuits.frame(circuits.OPEN, n) + circuits.frame(circuits.DATA, n, login) for n in numbers)
            )
            while len(replies) < len(numbers) and (data := carrier.recv(65_536)):
                replies += parser.feed(data)
    assert sorted(replies) == [(circuits.DATA, number, b"+OK\r\n") for number in numbers]


def test_large_replies_of_some_circuits_do_not_close_their_multiplexed_connection() -> None:
    parser, replies = circuits.FrameParser(2**30), []
    with LocalCluster(1) as cluster, client_of(cluster.nodes[0]) as admin:
        node = cluster.nodes[0]
        admin.set("large", "x" * 1_000_000)
        with socket.create_connection((node.host, node.port), timeout=HANG_S) as carrier:
            carrier.sendall(encode(["SESSION", "MULTIPLEX", "t" * 32]))
            assert carrier.recv(100) == circuits.ACCEPTED.encode()
            requests = encode(["MGET", *["large"] * 7]) + encode(["INCR", "done"])
            for number in range(12):
                carrier.sendall(circuits.frame(circuits.OPEN, number) + circuits.frame(circuits.DATA, number, requests))
            wait_until(lambda: int(admin.get("done") or 0) == 12 or admin.info("stats")["evicted_clients"])
            assert admin.info("stats")["evicted_clients"] == 0
            while sum(replies) < 12 * 7_000_000 and (data := carrier.recv(2**20)):
                replies += (len(payload) for _, _, payload in parser.feed(data))
    assert sum(replies) >= 12 * 7_000_000 > ClientLimits().unread_bytes_max


def test_exposed_proxy_serves_clients_only_while_the_cluster_has_a_password(tmp_path) -> None:
    certificates, (port, metrics) = Authority().directory(tmp_path / "tls", names=("localhost",)), free_ports(2)
    listen = ("--listen", f"127.1:{port}")  # loopback, in a spelling that the proxy takes for another address
    options = (*listen, "--listen-tls", str(certificates), "--metrics", f"127.0.0.1:{metrics}")
    context = ssl.create_default_context(cafile=certificates / "authority.pem")

    def dial():
        return context.wrap_socket(socket.create_connection(("127.0.0.1", port), HANG_S), server_hostname="localhost")

    with LocalCluster(1) as cluster, LocalProxy(cluster.addresses, options), client_of(cluster.nodes[0]) as admin:
        assert "has no password" in get(metrics, "/readyz")[1]
        admin.execute_command("ACL SETUSER default >secret")
        wait_until(lambda: get(metrics, "/readyz")[0] == 200)
        with dial() as early:
            early.sendall(b"GET a\r\n")
            assert early.recv(100).startswith(b"-NOAUTH")
            admin.execute_command("ACL SETUSER default nopass")
            assert early.recv(100) == b""
        with dial() as late:
            assert late.recv(100).startswith(b"-DENIED")


def test_proxy_refuses_a_large_request_before_the_login() -> None:
    value = b"x" * 100_000
    large = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s" % (10 * len(value), value)
    with LocalCluster(1, password="secret") as cluster, LocalProxy(cluster.addresses) as proxy:
        with socket.create_connection((proxy.host, proxy.port), timeout=HANG_S) as stream:
            stream.sendall(large)
            assert stream.recv(100) == b"-ERR Protocol error: unauthenticated bulk length\r\n"
        assert exchange(proxy, b"AUTH secret\r\n" + large + value * 9 + b"\r\n") == b"+OK\r\n+OK\r\n"


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        ("db1", "'db1' is not a valid address"),
        ("127.0.0.1:7001 --listen 0.0.0.0:6379", "pass --listen-tls"),
        ("127.0.0.1:6379", "both --listen and a node's address"),
        ("127.0.0.1:7001 --tls /missing.pem", "Cannot read /missing.pem"),
        ("127.0.0.1:7001 --socket /missing/redis.sock", "Cannot listen on /missing/redis.sock"),
    ],
)
def test_proxy_exits_with_2_and_the_cause_for_invalid_options(arguments, cause, capfd) -> None:
    assert (proxy_command.main(arguments.split()), cause in capfd.readouterr().err) == (2, True)


def test_proxy_refuses_a_toml_octal_socket_mode_instead_of_misreading_it(tmp_path, capfd) -> None:
    (tmp_path / "proxy.toml").write_text('nodes = ["127.0.0.1:7001"]\nsocket = "/missing/s"\nsocket-mode = 0o660\n')
    code = proxy_command.main(["--config", str(tmp_path / "proxy.toml")])
    assert (code, "write it as 660" in capfd.readouterr().err) == (2, True)


def test_proxy_that_waits_for_clients_serves_old_and_new_ones_after_sigterm_until_they_have_left(single) -> None:
    with LocalProxy(single.addresses, ("--wait-for-clients", "600s")) as proxy, ThreadPoolExecutor() as pool:
        with client_of(proxy) as early:
            early.set("waited", 0)
            stopping = pool.submit(proxy.stop)
            wait_until(lambda: "Stopping once the clients have left" in proxy.log)
            assert (exchange(proxy, b"INCR waited\r\n"), early.incr("waited")) == (b":1\r\n", 2)
        assert stopping.result() == 0


@pytest.mark.parametrize(("limit", "signals"), [("1s", 1), ("600s", 2)])
def test_proxy_stops_waiting_for_clients_at_its_limit_or_a_second_signal(single, limit, signals) -> None:
    with LocalProxy(single.addresses, ("--wait-for-clients", limit)) as proxy, client_of(proxy) as client:
        client.ping()
        for line in ("Stopping once", "Stopping: finishing")[:signals]:
            os.kill(proxy.pid, signal.SIGTERM)
            wait_until(lambda line=line: line in proxy.log)
        wait_until(lambda: "Stopping: finishing the requests of 1 client" in proxy.log)


def test_proxy_without_clients_chooses_the_node_of_the_leader() -> None:
    with LocalCluster(3) as cluster:
        leader = cluster.leader().address
        with LocalProxy(sorted(cluster.addresses, key=leader.__eq__)) as proxy:
            wait_until(lambda: f"Clients use the node at {cluster.leader().address}" in proxy.log)
