"""The line that `start`, `demo` and `status` print for connecting an application with failover."""

from collections.abc import Iterable

from kvstore.session.discovery import SERVICE
from server.net.address import Address


def failover_hint(addresses: Iterable[Address], *, is_protected: bool = False) -> str:
    """Return a line with a redis-py expression that connects to any of these nodes.

    With `is_protected`, the expression takes the password and TLS options from a dictionary `access`, as in
    `docs/connecting.md`.
    """
    nodes = [(address.host, address.port) for address in addresses]
    access = ", **access" if is_protected else ""
    options = f"sentinel_kwargs=dict(socket_timeout=1, retry=None{access}), socket_timeout=6{access}"
    note = "  # access: password and TLS options, see docs/connecting.md" if is_protected else ""
    return f"Connect with failover: redis.Sentinel({nodes}, {options}).master_for({SERVICE!r}){note}"
