"""Test nodes of a cluster with self-managed certificates, each with its own directory."""

from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

from messages.ids import NodeId
from protocol.net.address import HostPort
from protocol.net.tls import tls_from
from server.peers.identity import Identity
from server.security.ca import owner_of
from server.security.credentials import Credentials
from tests.server.stage import Node, Stage, address_of, listening, names

LASTS = timedelta(days=30)


def meanwhile[T](stage: Stage, do: Callable[[], T]) -> T:
    """Run a function in another thread while the nodes are polled."""
    with ThreadPoolExecutor(1) as thread:
        doing = thread.submit(do)
        stage.until(doing.done)
    return doing.result()


def credentials(folder: Path, first: Credentials | None = None, lasts: timedelta = LASTS) -> Credentials:
    """Create the credentials of the first node, or of a node that shares its secrets."""
    made = Credentials(folder, lasts)
    made.ensure_key()
    if first is None:
        made.create_secrets(b"open sesame")
    else:
        made.store_secrets(first.cluster_secrets)
    made.renew(HostPort(host="127.0.0.1", port=7001))
    return made


class Secured:
    """`count` members that do not dial yet; each knows the members that `known` gives it, or all."""

    def __init__(
        self, stage: Stage, path: Path, count: int, known: Mapping[NodeId, tuple[NodeId, ...]] | None = None
    ) -> None:
        first = credentials(path / "0001")
        self.credentials = {
            name: first if number == 0 else credentials(path / name, first) for number, name in enumerate(names(count))
        }
        self.bounds = {name: listening() for name in self.credentials}
        self.members = {name: address_of(bound) for name, bound in self.bounds.items()}
        self.tls = {name: tls_from(made.folder, owner_of) for name, made in self.credentials.items()}
        self.nodes = {name: stage.add(self._node(name, (known or {}).get(name))) for name in self.credentials}

    def identity(self, name: NodeId, known: tuple[NodeId, ...] | None = None) -> Identity:
        seen = known or tuple(self.members)
        return Identity(
            cluster="c1",
            node=name,
            members={each: self.members[each] for each in seen},
            disks={each: self.credentials[each].disk for each in seen},
        )

    def _node(self, name: NodeId, known: tuple[NodeId, ...] | None) -> Node:
        return Node(self.identity(name, known), self.bounds[name], tls=self.tls[name])
