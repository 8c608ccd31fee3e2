"""The proxy's listening sockets, their handover to a successor, and its certificate."""

import asyncio
import socket
import sys
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, closing
from types import SimpleNamespace

import pytest
from cryptography.x509.oid import ExtendedKeyUsageOID

from client_failover.nodes import NodeList
from protocol.net.address import HostPort
from protocol.net.bind import listen
from protocol.net.errors import ClusterError
from protocol.net.tls import Tls
from tests.harness.nodes import free_ports
from tests.server.certificates import Authority
from typed_raft.proxy import handover
from typed_raft.proxy.acceptors import Acceptors
from typed_raft.proxy.client_socket import ClientSocket
from typed_raft.proxy.listeners import Listener

only_linux = pytest.mark.skipif(sys.platform != "linux", reason="the handover needs abstract sockets")


@pytest.fixture
def path(tmp_path_factory):
    return tmp_path_factory.mktemp("s") / "s"


def with_listeners(scenario):
    """Run a scenario that opens listeners, each in a thread, while the event loop serves the others."""

    async def main():
        async with AsyncExitStack() as stack:
            cleanup = stack.enter_context(ExitStack())

            async def listen(place, *hosts, metrics_of=None, has_tls=False, claims=True):
                nodes = NodeList((host, 7001) for host in hosts or "a")

                def create():  # it blocks until the loop has given it the socket
                    if metrics_of is not None:
                        return cleanup.enter_context(closing(Listener.for_metrics(place, metrics_of, nodes)))
                    return Listener.for_clients(place, 0o600, nodes, cleanup, has_tls=has_tls)

                @asynccontextmanager
                async def accepting(_socket):
                    listener.accepts.set()
                    yield
                    listener.accepts.clear()

                listener = await asyncio.to_thread(create)
                acceptors = Acceptors([listener], accepting, SimpleNamespace(say=print, fail=errors.append))
                listener.accepts, listener.stop = asyncio.Event(), acceptors.stop
                stack.push_async_callback(acceptors.stop)
                assert not claims or await acceptors.start() == []
                return listener

            await asyncio.wait_for(scenario(listen), 120)

    errors = []
    asyncio.run(main())
    assert errors == []


@only_linux
def test_only_the_newest_running_proxy_that_has_claimed_a_socket_accepts(path) -> None:
    async def scenario(listen):
        first = await listen(path)
        failed = await listen(path, claims=False)
        assert (first.accepts.is_set(), first.has_substitute) == (True, False)
        await failed.stop()
        second, third = await listen(path), await listen(path)
        await second.stop()
        fourth = await listen(path)
        assert [each.accepts.is_set() for each in (first, third, fourth)] == [False, False, True]
        await fourth.stop()
        await third.accepts.wait()
        assert not first.accepts.is_set()
        await third.stop()
        await first.accepts.wait()

    with_listeners(scenario)


@pytest.mark.parametrize("is_deleted_by_hand", [False, True])
def test_stopping_proxy_leaves_the_socket_file_of_its_successor(path, is_deleted_by_hand) -> None:
    async def scenario(listen):
        old = await listen(path)
        path.unlink() if is_deleted_by_hand else await old.stop()
        new = await listen(path)
        await old.stop()
        assert path.exists()
        await new.stop()
        assert not path.exists()

    with_listeners(scenario)


@only_linux
@pytest.mark.parametrize("order", [1, -1])
def test_last_of_the_proxies_that_share_a_unix_socket_removes_its_file(path, order) -> None:
    async def scenario(listen):
        for listener in [await listen(path) for _ in range(3)][::order]:
            assert path.exists()
            await listener.stop()
        assert not path.exists()

    with_listeners(scenario)


@only_linux
def test_successor_accepts_the_connections_that_were_waiting_when_its_predecessor_stopped() -> None:
    async def scenario(listen):
        address = HostPort(host="127.0.0.1", port=free_ports(1)[0])
        old = await listen(address, "a", "b")
        for _ in range(3):
            with socket.create_connection((address.host, address.port)) as client:
                new = await listen(address, "b", "c")
                await old.stop()
                with new.socket.accept()[0] as accepted:
                    assert accepted.getpeername() == client.getsockname()
            old = new

    with_listeners(scenario)


@only_linux
def test_proxy_for_other_nodes_or_of_another_user_does_not_take_over(monkeypatch) -> None:
    async def scenario(listen):
        address = HostPort(host="127.0.0.1", port=free_ports(1)[0])
        await listen(address, "a")
        with pytest.raises(ClusterError, match=r"in use by a proxy for other nodes \(a:7001\)"):
            await listen(address, "b")
        monkeypatch.setattr(handover, "_is_same_user", lambda _: False)
        with pytest.raises(ClusterError, match=r"address in use\. Stop the other program"):
            await listen(address, "a")

    with_listeners(scenario)


@only_linux
@pytest.mark.parametrize(
    ("first", "second"),
    [({}, {"has_tls": True}), ({}, {"metrics_of": "a"}), ({"metrics_of": "a"}, {"metrics_of": "b"})],
)
def test_proxy_with_another_use_for_a_socket_does_not_take_over(first, second) -> None:
    async def scenario(listen):
        address = HostPort(host="127.0.0.1", port=free_ports(1)[0])
        await listen(address, **first)
        with pytest.raises(ClusterError, match="address in use"):
            await listen(address, **second)
        await listen(address, **first)

    with_listeners(scenario)


def test_certificate_for_server_authentication_alone_suffices_for_the_proxy_but_not_for_a_node(tmp_path) -> None:
    folder = Authority().directory(tmp_path / "tls", usages=(ExtendedKeyUsageOID.SERVER_AUTH,))
    Tls(folder, only_accepts=True).reload()
    with pytest.raises(ClusterError, match="extended key usage"):
        Tls(folder)
    with pytest.raises(ClusterError, match="extended key usage"):
        Tls(Authority().directory(tmp_path / "other", usages=(ExtendedKeyUsageOID.CLIENT_AUTH,)), only_accepts=True)


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_client_of_a_listener_for_both_families_is_named_by_its_own_address(host) -> None:
    async def name_of(accepted):
        loop = asyncio.get_running_loop()
        transport, _ = await loop.connect_accepted_socket(asyncio.Protocol, accepted)
        with closing(transport):
            return ClientSocket(transport, loop).peer

    with (
        listen(HostPort(host="*", port=0)) as bound,
        socket.create_connection((host, bound.getsockname()[1])) as client,
    ):
        name = asyncio.run(name_of(bound.accept()[0]))
        assert HostPort.parse(name) == HostPort(host=host, port=client.getsockname()[1])
