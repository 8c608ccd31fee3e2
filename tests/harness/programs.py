"""Other programs that run beside a cluster."""

import subprocess
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path

from tests.harness.load import retrying
from tests.harness.nodes import Endpoint, free_ports
from typed_raft.launcher.process import GuardedGroup


@contextmanager
def running(command: Sequence[str | Path], log: Path, cwd: Path) -> Iterator[subprocess.Popen[str]]:
    """Run a program with its stderr in `log`. It is killed, with its children, when the block or this process ends."""
    with (
        closing(GuardedGroup()) as group,
        log.open("w") as errors,
        subprocess.Popen(
            command,
            cwd=cwd,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
            process_group=group.id,
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def redis_server(directory: Path, *, is_durable: bool = False, port: int = 0) -> Iterator[int]:
    """Run a Redis on loopback until the end of the block, and yield its port. A durable one syncs each write."""
    port = port or free_ports(1)[0]
    storage = ("--appendonly", "yes", "--appendfsync", "always") if is_durable else ()
    command = ("redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--logfile", "redis.log")
    with running((*command, *storage), directory / "redis-errors.log", directory):
        retrying(Endpoint(port=port).connect).close()
        yield port
