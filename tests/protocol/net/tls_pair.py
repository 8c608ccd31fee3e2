"""Two nodes that connect to each other, each with its own TLS settings or none."""

from protocol.net.tls import Tls
from tests.server.stage import Node, Stage, address_of, identity, listening, names

A, B = names(2)


def pair(stage: Stage, one: Tls | None, two: Tls | None) -> tuple[Node, Node]:
    """Two nodes of a cluster that begin to dial each other."""
    bounds = {A: listening(), B: listening()}
    members = {name: address_of(bound) for name, bound in bounds.items()}
    first, second = (
        stage.add(Node(identity(name, members), bounds[name], tls=tls)) for name, tls in ((A, one), (B, two))
    )
    first.network.start()
    second.network.start()
    return first, second
