"""The address of a node, seen from itself: what it can tell others, and where it listens."""

import errno
import ipaddress
import socket
from collections.abc import Iterable
from typing import Final

from server.net.address import Address
from server.net.errors import ClusterError
from server.net.tls import Tls

BACKLOG: Final = 1024
"""So many may come at once; the system allows less, or more."""


def is_loopback(host: str) -> bool:
    """Whether only this machine knows `host` by that name."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost" or host.endswith(".localhost")


def loopback_warning(address: Address) -> str | None:
    """What to say to who wants other machines to join a node at `address`, where they cannot reach it."""
    if not is_loopback(address.host):
        return None
    return (
        f"Only this machine reaches {address}: for others to join, start that node again with --address, such as "
        f"{socket.gethostname()}:{address.port}."
    )


def check_advertised(address: Address, others: Iterable[Address]) -> None:
    """Raise ClusterError when `others` could not reach this node at `address`."""
    if address.host in {"0.0.0.0", "::", "0", "*"}:  # noqa: S104  # it is refused
        raise ClusterError(
            f"{address} says where to listen, and not where others find this node; "
            f"name an address or a name of this machine, such as {socket.gethostname()}:{address.port}."
        )
    elsewhere = [other for other in others if is_loopback(other.host) != is_loopback(address.host)]
    if elsewhere:
        here, there = (address, elsewhere[0]) if is_loopback(address.host) else (elsewhere[0], address)
        raise ClusterError(
            f"{here} can be reached from its own machine only, and {there} is on another; "
            "give each node an address that all others can reach."
        )


def local_address_towards(host: Address, port: int) -> Address:
    """Where this machine is, as seen from `host`: by the way that the system would take there. Nothing is sent."""
    try:
        (family, kind, _, _, place), *_ = socket.getaddrinfo(host.host, host.port, type=socket.SOCK_DGRAM)
        with socket.socket(family, kind) as way:
            way.connect(place)
            return Address(host=way.getsockname()[0], port=port)
    except (OSError, UnicodeError) as error:
        reason = error.strerror if isinstance(error, OSError) else None
        raise ClusterError(
            f"{host}: {(reason or str(error)).lower()}; or say with --address where this node is."
        ) from None


def check_protected(address: Address, tls: Tls | None) -> None:
    """Raise ClusterError when others could listen to what is said at `address`, passwords too."""
    if tls is None and not is_loopback(address.host):
        raise ClusterError(
            f"{address} can be reached from other machines, and all would be said in clear there; give --tls a "
            "directory with certificates, let --secure make them, or use an address such as 127.0.0.1."
        )


def listen(address: Address, place: Address | None = None, *, option: str = "--address") -> socket.socket:
    """A socket at `place`, or where others reach `address`; raises ClusterError. `option` names another `address`.

    Without `place`, an IP address of this machine is taken as it is. A name, or an address that a router or a
    container's host has for this one, says nothing of where to listen; then it is every interface.
    """
    try:
        if place is None and not is_loopback(address.host):
            return _listen_public(address)
        address = place or address
        family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
        return socket.create_server((address.host, address.port), family=family, backlog=BACKLOG)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise ClusterError(
                f"Cannot listen on {place or address}: address in use. Stop the other program, or choose another "
                f"port with {option if place is None else '--listen'}."
            ) from None
        reason = str(error.strerror).partition(" (while")[0].lower()  # Python adds what it tried
        raise ClusterError(f"Cannot listen on {address}: {reason}.") from None


def _listen_public(address: Address) -> socket.socket:
    try:
        family = socket.AF_INET6 if ipaddress.ip_address(address.host).version == 6 else socket.AF_INET
        return socket.create_server((address.host, address.port), family=family, backlog=BACKLOG)
    except ValueError:
        pass
    except OSError as error:
        if error.errno != errno.EADDRNOTAVAIL:
            raise
    if socket.has_dualstack_ipv6():
        return socket.create_server(("", address.port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=BACKLOG)
    return socket.create_server(("", address.port), backlog=BACKLOG)
