"""A node's advertised address and its listening address."""

import errno
import socket
from contextlib import suppress

import pytest

from protocol.net.address import HostPort
from protocol.net.bind import check_advertised, check_protected, listen, local_address_towards, own_address
from protocol.net.errors import ClusterError
from protocol.net.sockets import remote_address
from tests.server.stage import address_of, listening


@pytest.mark.parametrize(
    ("text", "host"), [("db1:7001", "db1"), ("10.0.0.1:7001", "10.0.0.1"), ("[::1]:7001", "::1"), ("DB1:7001", "db1")]
)
def test_address_parses_as_host_and_port(text: str, host: str) -> None:
    assert HostPort.parse(text) == HostPort(host=host, port=7001)
    assert str(HostPort.parse(text)) == text.lower()


@pytest.mark.parametrize(
    "text",
    [
        *("", "db1", ":7001", "db1:", "db1:x", "db1:0", "db1:65536", "::1:7001", "db1:٣"),
        *("a b:1", "a,b:1", "a/b:1", "\x1b[2J:1", "a" * 254 + ":1"),
    ],
)
def test_invalid_host_and_port_address_is_rejected(text: str) -> None:
    with pytest.raises(ClusterError, match="is not a valid address; use HOST:PORT"):
        HostPort.parse(text)


@pytest.mark.parametrize("host", ["db1", "10.0.0.1", "fd00::1"])
def test_non_loopback_address_requires_tls(host: str) -> None:
    with pytest.raises(ClusterError, match="traffic would be unencrypted; pass --tls a directory"):
        check_protected(HostPort(host=host, port=7001), None)
    check_protected(HostPort(host="127.0.0.1", port=7001), None)


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "*"])
def test_wildcard_address_cannot_be_advertised(host: str) -> None:
    with pytest.raises(ClusterError, match="is a wildcard address, which other nodes cannot connect to"):
        check_advertised(HostPort(host=host, port=7001), ())


@pytest.mark.parametrize("hosts", [("127.0.0.1", "db2"), ("db1", "localhost"), ("::1", "10.0.0.1")])
def test_loopback_address_cannot_be_advertised_to_other_machines(hosts: tuple[str, str]) -> None:
    here, there = (HostPort(host=host, port=7001) for host in hosts)
    with pytest.raises(ClusterError, match=r"is a loopback address, but .* is on another machine"):
        check_advertised(here, (here, there))


def test_nodes_of_one_machine_may_use_loopback() -> None:
    check_advertised(
        HostPort(host="localhost", port=1), [HostPort(host="127.0.0.1", port=2), HostPort(host="::1", port=3)]
    )


@pytest.mark.parametrize(("host", "own"), [("127.0.0.1", "127.0.0.1"), ("::1", "::1")])
def test_local_address_is_the_one_that_routes_to_the_peer(host: str, own: str) -> None:
    assert local_address_towards(HostPort(host=host, port=7001), 7009) == HostPort(host=own, port=7009)


def test_node_that_cannot_determine_its_local_address_asks_for_the_address_option() -> None:
    with pytest.raises(ClusterError, match=r"; or set this node's address with --address\.$"):
        local_address_towards(HostPort(host="a" * 64, port=7001), 7001)


def test_port_in_use_is_reported_with_the_option_to_change() -> None:
    with listening() as other:
        taken = address_of(other)
        for place, option in ((None, "--address"), (taken, "--listen")):
            with pytest.raises(ClusterError, match=rf"^Cannot listen on \S+: address in use\. .* with {option}\.$"):
                listen(taken, place)


@pytest.mark.parametrize("host", ["127.0.0.1", "::1", "localhost"])
def test_a_node_listens_at_its_own_address(host: str) -> None:
    with (
        listen(HostPort(host=host, port=0)) as bound,
        socket.create_connection((host, bound.getsockname()[1])) as client,
    ):
        assert client.getpeername() == bound.getsockname()


def reached_at(listener: socket.socket) -> list[str]:
    """Return the loopback addresses at which the listener accepts a connection."""
    reached = []
    for host in ("127.0.0.1", "::1"):
        with suppress(OSError), socket.create_connection((host, listener.getsockname()[1])):
            listener.settimeout(1)  # another program may have the port in the other family
            listener.accept()[0].close()
            reached.append(host)
    return reached


@pytest.mark.parametrize("is_listen_option", [False, True])
@pytest.mark.parametrize(("host", "hosts"), [("*", ["127.0.0.1", "::1"]), ("0.0.0.0", ["127.0.0.1"]), ("::", ["::1"])])
def test_only_the_asterisk_covers_both_families(host: str, hosts: list[str], is_listen_option: bool) -> None:
    place = HostPort(host=host, port=0)
    with listen(place, place if is_listen_option else None) as bound:
        assert reached_at(bound) == hosts
        assert own_address(bound) == HostPort(host=hosts[0], port=bound.getsockname()[1])


def test_asterisk_covers_ipv4_if_the_kernel_has_no_ipv6(monkeypatch) -> None:
    class WithoutIpv6(socket.socket):
        def __init__(self, family=socket.AF_INET, *arguments, **options) -> None:
            if family == socket.AF_INET6:
                raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
            super().__init__(family, *arguments, **options)

    monkeypatch.setattr(socket, "socket", WithoutIpv6)
    with listen(HostPort(host="*", port=0)) as bound:
        assert reached_at(bound) == ["127.0.0.1"]


def test_listen_address_may_differ_from_the_advertised_address() -> None:
    with listening() as forwarder, listen(address_of(forwarder), HostPort(host="127.0.0.1", port=0)) as bound:
        assert bound.getsockname()[1] != forwarder.getsockname()[1]


def test_ipv4_peer_of_a_dual_stack_socket_is_shown_as_ipv4() -> None:
    """A dual-stack socket reports IPv4 peers as IPv6 addresses."""
    with (
        socket.create_server(("", 0), family=socket.AF_INET6, dualstack_ipv6=True) as bound,
        socket.create_connection(("127.0.0.1", bound.getsockname()[1])) as client,
        bound.accept()[0] as accepted,
    ):
        assert remote_address(accepted) == f"127.0.0.1:{client.getsockname()[1]}"
