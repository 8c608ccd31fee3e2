"""A `typed-raft proxy` process for a cluster of `Nodes`."""

import os
from contextlib import ExitStack
from typing import Final, Self

from tests.harness.nodes import ROOT, Endpoint, Nodes, until
from typed_raft.launcher.ports import reserved_ports
from typed_raft.launcher.process import NodeProcess


class Proxy(NodeProcess):
    """A proxy on loopback that serves for the duration of a `with` block.

    Unlike `LocalProxy`, it runs the same release and interpreter as the nodes, and leaves its log beside theirs. It
    connects to them with TLS if they use it, and gets the address of the current leader first, unless it starts
    `in_outage`.
    """

    def __init__(
        self, nodes: Nodes, *options: str, name: str = "proxy", port: int = 0, in_outage: bool = False
    ) -> None:
        super().__init__(nodes.directory / name)
        self.program = nodes.all[0].program
        self.port = port
        """The port for clients, once the block is entered."""
        self._nodes: Final = nodes
        self._options: Final = options
        self._in_outage: Final = in_outage
        self._resources: Final = ExitStack()

    def __enter__(self) -> Self:
        """Start the proxy, and wait until it accepts clients."""
        first = () if self._in_outage else (self._nodes.leader(),)
        endpoints = [node.endpoint for node in (*first, *self._nodes.all)]
        addresses = ",".join(dict.fromkeys(f"{each.host}:{each.port}" for each in endpoints))
        tls = ("--tls", authority) if (authority := endpoints[0].access.get("ssl_ca_certs")) else ()
        with ExitStack() as resources:
            self.port = self.port or resources.enter_context(reserved_ports(1))[0]
            resources.callback(self.close)
            command = (*self.program, "proxy", addresses, "--listen", self.address, *tls, *self._options)
            self.spawn(command, os.environ, ROOT)
            until(lambda: f"serves clients at {self.address}" in self.output or not self.is_running, "no proxy serves")
            if not self.is_running:
                raise RuntimeError(f"The proxy has exited: {self.output}")
            self._resources.push(resources.pop_all())
        return self

    def __exit__(self, *_: object) -> None:
        """Kill the proxy."""
        self._resources.close()

    def successor(self, name: str, *, in_outage: bool = False) -> Proxy:
        """Return a proxy with the same options and port, which takes over while this one runs."""
        return Proxy(self._nodes, *self._options, name=name, port=self.port, in_outage=in_outage)

    @property
    def address(self) -> str:
        """The `host:port` for clients."""
        return f"127.0.0.1:{self.port}"

    @property
    def endpoint(self) -> Endpoint:
        """The endpoint for clients without TLS, with the nodes' password."""
        access = self._nodes.all[0].endpoint.access
        return Endpoint(port=self.port, access={name: access[name] for name in access if not name.startswith("ssl")})
