"""A node's own address: validation of the address that it advertises, and binding of its listening socket."""

import errno
import ipaddress
import socket
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError, InUseError
from protocol.net.tls import Tls

BACKLOG: Final = 1024
"""Requested maximum number of connections that wait to be accepted; the system may apply another limit."""

ALL_INTERFACES: Final = "*"
"""The host that stands for every address of IPv4 and IPv6. `0.0.0.0` and `::` each cover only their own family."""

KEEPALIVE_IDLE_S: Final = 60
"""TCP keepalive: idle seconds before the first probe. The connection is dropped after three unanswered probes."""


def set_accepted_options(stream: socket.socket) -> None:
    """Set TCP_NODELAY for prompt replies, and keepalive to detect dead peers.

    A connection inherits only the options that its listener had at the handshake, which may precede this process.
    """
    with suppress(OSError):  # macOS refuses options once the peer has reset the connection
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        if sys.platform == "linux":
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_S)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_IDLE_S // 3)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 3)


def is_loopback(host: str) -> bool:
    """Return True if `host` is a loopback address or a `localhost` name, which other machines cannot reach."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost" or host.endswith(".localhost")


def loopback_warning(address: HostPort) -> str | None:
    """Return advice for the operator if other machines cannot join a node at `address` because it is loopback."""
    if not is_loopback(address.host):
        return None
    return (
        f"{address} is reachable only from this machine. To let others join, restart that node with --address, such as "
        f"{socket.gethostname()}:{address.port}."
    )


def check_advertised(address: HostPort, others: Iterable[HostPort]) -> None:
    """Raise ClusterError if the nodes at `others` could not reach this node at `address`."""
    if address.host in {"0.0.0.0", "::", "0", ALL_INTERFACES}:  # noqa: S104 # the wildcard address is rejected, not bound
        raise ClusterError(
            f"{address} is a wildcard address, which other nodes cannot connect to; "
            f"use an IP address or host name of this machine, such as {socket.gethostname()}:{address.port}."
        )
    elsewhere = [other for other in others if is_loopback(other.host) != is_loopback(address.host)]
    if elsewhere:
        here, there = (address, elsewhere[0]) if is_loopback(address.host) else (elsewhere[0], address)
        raise ClusterError(
            f"{here} is a loopback address, but {there} is on another machine; "
            "give each node an address that all others can reach."
        )


def local_address_towards(host: HostPort, port: int) -> HostPort:
    """Return `port` at the local IP address that the system would use to reach `host`. No packet is sent."""
    try:
        (family, kind, _, _, target), *_ = socket.getaddrinfo(host.host, host.port, type=socket.SOCK_DGRAM)
        with socket.socket(family, kind) as probe:
            probe.connect(target)
            return HostPort(host=probe.getsockname()[0], port=port)
    except (OSError, UnicodeError) as error:
        reason = error.strerror if isinstance(error, OSError) else None
        raise ClusterError(
            f"{host}: {(reason or str(error)).lower()}; or set this node's address with --address."
        ) from None


def check_protected(address: HostPort, tls: Tls | None) -> None:
    """Raise ClusterError if `address` is not loopback and has no TLS: traffic and passwords could be intercepted."""
    if tls is None and not is_loopback(address.host):
        raise ClusterError(
            f"{address} is reachable from other machines, and traffic would be unencrypted; pass --tls a "
            "directory with certificates, generate them with --secure, or use an address such as 127.0.0.1."
        )


def listen(address: HostPort, bind_to: HostPort | None = None, *, option: str = "--address") -> socket.socket:
    """Open the listening socket at `bind_to`, or else for the advertised `address`; raises ClusterError.

    Without `bind_to`, an IP address of this machine is bound as it is. A host name, or an address that belongs to a NAT
    router or a container's host, identifies no local interface, so all interfaces are bound. `option` is the
    command-line option that an error suggests for changing `address`.
    """
    try:
        if bind_to is None and not is_loopback(address.host):
            return _listen_public(address)
        address = bind_to or address
        if address.host == ALL_INTERFACES:
            return _listen_on_all_interfaces(address.port)
        family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
        return socket.create_server((address.host, address.port), family=family, backlog=BACKLOG)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise InUseError(
                f"Cannot listen on {bind_to or address}: address in use. Stop the other program, or choose another "
                f"port with {option if bind_to is None else '--listen'}."
            ) from None
        reason = str(error.strerror).partition(" (while")[0].lower()  # Python appends the address that it tried
        raise ClusterError(f"Cannot listen on {address}: {reason}.") from None


def _listen_public(address: HostPort) -> socket.socket:
    try:
        family = socket.AF_INET6 if ipaddress.ip_address(address.host).version == 6 else socket.AF_INET
        return socket.create_server((address.host, address.port), family=family, backlog=BACKLOG)
    except ValueError:
        pass
    except OSError as error:
        if error.errno != errno.EADDRNOTAVAIL:
            raise
    return _listen_on_all_interfaces(address.port)


def _listen_on_all_interfaces(port: int) -> socket.socket:
    if socket.has_dualstack_ipv6():
        return socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=BACKLOG)
    return socket.create_server(("", port), backlog=BACKLOG)


def own_address(listener: socket.socket) -> HostPort:
    """Return an address at which this machine reaches `listener`.

    A listener of both families is reached over IPv4, because a container with IPv6 disabled has no `::1`.
    """
    host, port, *_ = listener.getsockname()
    if ipaddress.ip_address(host).is_unspecified:
        is_ipv6 = listener.family == socket.AF_INET6
        host = "::1" if is_ipv6 and listener.getsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY) else "127.0.0.1"
    return HostPort(host=host, port=port)
