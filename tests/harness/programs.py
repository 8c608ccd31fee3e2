"""Other programs that run beside a cluster."""

import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.harness.load import retrying
from tests.harness.nodes import Endpoint, free_ports


@contextmanager
def running(command: Sequence[str | Path], log: Path, cwd: Path) -> Iterator["subprocess.Popen[str]"]:
    """Run a program until the end of the block, with its stderr in `log`."""
    with (
        log.open("w") as errors,
        subprocess.Popen(
            command, cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def redis_server(directory: Path) -> Iterator[int]:
    """Run a Redis without persistence on loopback until the end of the block, and yield its port."""
    (port,) = free_ports(1)
    command = ("redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--logfile", "redis.log")
    with running(command, directory / "redis-errors.log", directory):
        retrying(Endpoint(port=port).connect).close()
        yield port
