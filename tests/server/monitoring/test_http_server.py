"""Access control and connection limits of the `--metrics` HTTP server."""

import base64
import http.client
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from kvstore.commands.admin.acl_users import password_hash
from kvstore.connections.auth import Users
from protocol.http import auth, http_server
from protocol.http.auth import BasicAuth
from protocol.http.http_server import MetricsServer, Response
from protocol.net.tls import tls_from
from tests.server.certificates import Authority
from tests.server.stage import listening


class PageServer:
    """An HTTP server with one page, for one test."""

    def __init__(self, routes=None, **protection) -> None:
        listener = listening()
        self.port = listener.getsockname()[1]
        self.server = MetricsServer(listener, routes or {"/page": lambda _: Response(body=b"seen")}, **protection)
        self.server.start()

    def ask(self, path="/page", method="GET", context=None, **headers) -> tuple[int, bytes]:
        way = (
            http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
            if context is None
            else http.client.HTTPSConnection("127.0.0.1", self.port, timeout=10, context=context)
        )
        try:
            way.request(method, path, headers=headers)
            answer = way.getresponse()
            return answer.status, answer.read()
        finally:
            way.close()


@pytest.fixture
def serve(request, monkeypatch):
    monkeypatch.setattr(http_server, "SHUTDOWN_POLL_S", 0.01)

    def begin(**protection) -> PageServer:
        served = PageServer(**protection)
        request.addfinalizer(served.server.close)
        return served

    return begin


def test_http_server_serves_only_get_and_head_of_known_paths(serve) -> None:
    served = serve()
    assert served.ask() == (200, b"seen")
    assert served.ask(method="HEAD") == (200, b"")
    assert served.ask("/page?since=1") == (200, b"seen")
    assert served.ask("/etc/passwd") == (404, b"Not found. Available paths: /page\n")
    assert served.ask(method="POST")[0] == 501


def test_http_server_rejects_a_foreign_host_header(serve) -> None:
    served = serve()
    assert served.ask(Host="evil.example:80")[0] == 403
    assert served.ask(Host=f"localhost:{served.port}")[0] == 200
    assert served.ask(Host="[::1]:1")[0] == 200


def basic(given: str) -> str:
    return f"Basic {base64.b64encode(given.encode()).decode()}"


def test_http_server_requires_a_password_and_delays_wrong_guesses(serve, monkeypatch) -> None:
    waits = []
    monkeypatch.setattr(auth.time, "sleep", waits.append)
    served = serve(guard=BasicAuth(lambda user, password: (user, password) == ("ann", "a:b")))

    def with_(given: str) -> int:
        return served.ask(Host="db1", Authorization=basic(given))[0]

    assert served.ask()[0] == 401
    assert (with_("ann:a:b"), waits) == (200, [])
    assert (with_("ann:a"), waits) == (401, [auth.AUTH_DELAY_S])
    assert served.ask(Authorization="Basic ?")[0] == served.ask(Authorization="Bearer x")[0] == 401


def test_known_credentials_still_work_while_password_guesses_are_throttled(serve, monkeypatch) -> None:
    """Other clients are not told whether their password is right, or guessing would not be throttled."""
    right, guess = {"Authorization": basic("ann:right")}, {"Authorization": basic("ann:guess")}
    passwords, over, guessing = ["right", "new"], threading.Event(), threading.Semaphore(0)
    monkeypatch.setattr(auth.time, "sleep", lambda _: (guessing.release(), over.wait(30)))
    served = serve(guard=BasicAuth(lambda _, password: password in passwords))
    assert served.ask(**right)[0] == 200
    with ThreadPoolExecutor(auth.ATTEMPTS_MAX) as pool:
        guesses = [pool.submit(served.ask, **guess) for _ in range(auth.ATTEMPTS_MAX)]
        for _ in guesses:
            assert guessing.acquire(timeout=30)
        assert served.ask(**right) == (200, b"seen")
        assert served.ask(**guess)[0] == served.ask(Authorization=basic("ann:new"))[0] == 429
        passwords.remove("right")
        assert served.ask(**right)[0] == 429
        over.set()
        assert {each.result()[0] for each in guesses} == {401}
    assert served.ask(Authorization=basic("ann:new"))[0] == 200


def test_http_server_requires_a_password_as_soon_as_one_is_set(serve) -> None:
    users = Users()
    served = serve(guard=BasicAuth(users.admits), is_open=lambda: users.allows_anonymous)
    assert served.ask()[0] == 200
    users.records = {"default": f"on #{password_hash('secret')} ~* &* +@all"}
    assert (served.ask()[0], served.ask(Authorization=basic("default:secret"))[0]) == (401, 200)


def test_plaintext_request_to_a_tls_endpoint_gets_400_and_tls_still_works(serve, tmp_path) -> None:
    tls = tls_from(Authority().directory(tmp_path / "tls"))
    served = serve(context=tls.accepting)
    assert served.ask() == (400, b"This node requires TLS: use https.\n")
    context = ssl.create_default_context(cafile=tmp_path / "tls" / "authority.pem")
    context.check_hostname = False
    assert served.ask(context=context) == (200, b"seen")


@pytest.mark.parametrize("protection", ["host", "password", "tls"])
def test_health_probes_give_their_status_to_everyone_and_details_to_logged_in_users(
    serve, tmp_path, protection
) -> None:
    routes = {
        "/livez": lambda _: Response(body=b"details"),
        "/readyz": lambda _: Response(body=b"details", status=http.HTTPStatus.SERVICE_UNAVAILABLE),
        "/metrics": lambda _: Response(body=b"details"),
    }
    guard = None if protection == "host" else BasicAuth(lambda *_: True)
    context = tls_from(Authority().directory(tmp_path / "tls")).accepting if protection == "tls" else None
    served = serve(routes=routes, guard=guard, context=context)
    answers = [served.ask(path, Host="") for path in routes]
    assert [status for status, _ in answers] == [200, 503, {"host": 403, "password": 401, "tls": 400}[protection]]
    assert not any(b"details" in body for _, body in answers)
    assert (served.ask("/livez", Authorization=basic("ann:a"))[1] == b"details") == (protection != "tls")


def test_node_that_is_not_ready_serves_its_files_and_tells_its_state_to_no_foreign_host(serve) -> None:
    files = dict.fromkeys(("/", "/script"), lambda _: Response(body=b"file"))
    served = serve(knows_users=lambda: False, files=files, state=lambda: "misses node 0002")
    assert [served.ask(path) for path in files] == [(503, b"file"), (200, b"file")]
    assert served.ask() == (503, b"This node misses node 0002.\n")
    assert served.ask(Host="rebound.example") == (503, b"This node is not ready.\n")


def test_a_starting_node_is_live_and_not_ready(serve) -> None:
    served = serve(knows_users=lambda: False)
    served.server.use_routes({})
    assert [served.ask(path)[0] for path in ("/livez", "/readyz", "/metrics")] == [200, 503, 503]


@pytest.mark.parametrize("is_safe", [False, True])
def test_idle_http_connection_is_evicted_at_the_connection_limit(serve, monkeypatch, tmp_path, is_safe) -> None:
    monkeypatch.setattr(http_server, "CONNECTIONS_MAX", 2)
    tls = tls_from(Authority().directory(tmp_path / "tls"))
    served = serve(context=tls.accepting if is_safe else None)
    context = ssl.create_default_context(cafile=tmp_path / "tls" / "authority.pem") if is_safe else None
    if context is not None:
        context.check_hostname = False
    with ExitStack() as stack:
        silent = [stack.enter_context(socket.create_connection(("127.0.0.1", served.port))) for _ in range(3)]
        for _ in range(3):
            assert served.ask(context=context) == (200, b"seen")
        assert silent[0].recv(1) == b""


def test_closed_socket_does_not_keep_a_connection_slot_of_the_http_server(monkeypatch) -> None:
    monkeypatch.setattr(http_server, "CONNECTIONS_MAX", 1)
    places, (one, other) = http_server.ConnectionSlots(), socket.socketpair()
    with one, other:
        closed = socket.socket()
        closed.close()  # the system has no second handle for this one, either
        assert [places.enter(1, closed), places.enter(2, closed), places.enter(3, one)] == [False, False, True]
        places.leave(3)


def test_active_http_request_is_kept_and_a_new_one_closed_at_the_limit(serve, monkeypatch) -> None:
    monkeypatch.setattr(http_server, "CONNECTIONS_MAX", 1)
    begun, over = threading.Event(), threading.Event()

    def slow(_) -> Response:
        begun.set()
        over.wait(30)
        return Response(body=b"at last")

    served = serve(routes={"/page": slow})
    with ThreadPoolExecutor(1) as pool:
        first = pool.submit(served.ask)
        assert begun.wait(30)
        with pytest.raises(ConnectionError):
            served.ask()
        over.set()
        assert first.result() == (200, b"at last")


def test_http_server_accepts_only_the_allowed_host_names_without_a_login(serve) -> None:
    served = serve(hosts=("ops.example",))
    hosts = ("ops.example", "OPS.example.:443", "localhost", "evil.ops.example", "ops.example.evil")
    assert [served.ask(Host=host)[0] for host in hosts] == [200, 200, 200, 403, 403]


def exchange(served: PageServer, data: bytes) -> bytes:
    with socket.create_connection(("127.0.0.1", served.port), timeout=60) as stream, stream.makefile("rb") as replies:
        stream.sendall(data)
        return replies.read()


@pytest.mark.parametrize(
    ("head", "is_local"),
    [
        ("HTTP/1.1\r\nHost: 127.0.0.1:9101", True),
        ("HTTP/1.1\r\nHost: [::1]:9101", True),
        ("HTTP/1.1\r\nHost: localhost", True),
        ("HTTP/1.0\r\nHost: 127.0.0.1:9101", False),
        ("HTTP/1.1\r\nHost: 192.0.2.1", False),
        ("HTTP/1.1\r\nHost: ops.example", False),
        *(
            (f"HTTP/1.1\r\nHost: localhost\r\n{name}: x", False)
            for name in ("Forwarded", "X-Forwarded-For", "x-forwarded-host", "X-Real-IP", "Via")
        ),
    ],
)
def test_request_through_a_reverse_proxy_is_not_local(serve, head, is_local) -> None:
    served = serve(routes={"/": lambda request: Response(body=b"%r" % request.is_local)}, hosts=("ops.example",))
    assert exchange(served, f"GET / {head}\r\n\r\n".encode()).endswith(b"\r\n%r" % is_local)


@pytest.mark.parametrize(
    ("start", "filler", "status"),
    [(b"GET /", b"x", b" 414 "), (b"GET /page HTTP/1.1\r\n", b"Cookie: " + b"x" * 1000 + b"\r\n", b" 431 ")],
)
def test_http_server_refuses_a_large_request_head_before_its_end(serve, start, filler, status) -> None:
    served, size = serve(), http_server.HEAD_BYTES_MAX + 1
    assert status in exchange(served, (start + filler * size)[:size]).splitlines()[0]
    assert served.ask(Cookie="x" * (size - 1000)) == (200, b"seen")
