"""The line that `start`, `demo` and `status` print for connecting an application with failover."""

from collections.abc import Iterable

from server.net.address import HostPort
from util.program_name import COMMAND


def failover_hint(addresses: Iterable[HostPort], *, is_protected: bool = False) -> str:
    """Return a line with the two ways to use these nodes so that a failover goes unnoticed."""
    nodes = ",".join(map(str, addresses))
    note = " (with a password and TLS: see docs/connecting.md)" if is_protected else ""
    return (
        f"Connect with failover: typed_raft.connect({nodes!r}), or any client through '{COMMAND} proxy {nodes}'{note}"
    )
