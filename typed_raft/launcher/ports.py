"""Free loopback ports for the nodes of local clusters."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from random import Random
from typing import Final

HOST: Final = "127.0.0.1"
PORTS: Final = range(20_000, 32_000)
"""Ports below the ephemeral range, so that no outgoing connection takes a node's port while the node restarts."""


@contextmanager
def reserved_ports(count: int) -> Iterator[tuple[int, ...]]:
    """Yield unused TCP ports that no other caller gets meanwhile, even in another process; raises OSError.

    A reservation is a UDP socket with the same port number, so it also holds while a node is down.
    """
    found: list[int] = []
    candidates = iter(Random().sample(PORTS, len(PORTS)))
    with ExitStack() as reservations:
        while len(found) < count:
            if (port := next(candidates, None)) is None:
                raise OSError(f"Fewer than {count} ports from {PORTS[0]} to {PORTS[-1]} are free on {HOST}.")
            with suppress(OSError), ExitStack() as attempt, socket.socket() as probe:
                attempt.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind((HOST, port))
                probe.bind((HOST, port))
                reservations.push(attempt.pop_all())
                found.append(port)
        yield tuple(found)


def free_ports(count: int) -> tuple[int, ...]:
    """Return distinct loopback ports that are currently unused, for TCP and UDP."""
    with reserved_ports(count) as ports:
        return ports
