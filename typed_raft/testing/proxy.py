"""A `typed-raft proxy` process on loopback, for tests, the demo and the benchmarks."""

import signal
import tempfile
import time
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from typed_raft.launcher.ports import HOST, reserved_ports
from typed_raft.launcher.process import NodeProcess
from typed_raft.testing.cluster import LocalClusterError
from util.installation import child_environment

START_TIMEOUT_S: Final = 60.0
_POLL_S: Final = 0.02


class LocalProxy:
    """A proxy for the nodes at `addresses`, which runs inside a `with` block. `options` are those of the command."""

    def __init__(self, addresses: Iterable[str], options: Sequence[str] = ()) -> None:
        self._arguments: Final = ("proxy", ",".join(addresses), *options)
        self._resources: Final = ExitStack()
        self.host: Final[str] = HOST
        self.port: int = 0
        """The port for clients, once the block is entered."""
        self._process: NodeProcess

    def __enter__(self) -> Self:
        """Start the proxy, and wait until it accepts clients; raises LocalClusterError."""
        with ExitStack() as resources:
            (self.port,) = resources.enter_context(reserved_ports(1))
            folder = resources.enter_context(tempfile.TemporaryDirectory(prefix="typed-raft-proxy-"))
            process = self._process = NodeProcess(Path(folder) / "proxy")
            resources.callback(process.close)
            name, nodes, *options = self._arguments
            process.spawn((*process.program, name, nodes, "--listen", self.address, *options), child_environment())
            deadline = time.monotonic() + START_TIMEOUT_S
            while "serves clients at" not in process.output:
                if not process.is_running or time.monotonic() > deadline:
                    raise LocalClusterError(f"The proxy did not start:\n{process.output}")
                time.sleep(_POLL_S)
            self._resources.push(resources.pop_all())
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Kill the proxy."""
        self._resources.close()

    @property
    def address(self) -> str:
        """The `host:port` for clients."""
        return f"{self.host}:{self.port}"

    @property
    def pid(self) -> int | None:
        """The ID of the proxy's process."""
        return self._process.pid

    @property
    def log(self) -> str:
        """The proxy's log."""
        return self._process.output

    def stop(self) -> int | None:
        """Stop the proxy with SIGTERM, which lets it finish its clients' requests, and return its exit code."""
        self._process.signal(signal.SIGTERM)
        return self._process.wait()
