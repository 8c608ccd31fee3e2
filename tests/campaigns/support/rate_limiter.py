"""The FastAPI example with a rate limiter, behind the proxy, through a killed leader and an outage."""

import signal
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Final

from tests.harness.nodes import ROOT, Nodes, until
from tests.harness.programs import running
from tests.harness.proxy import Proxy
from typed_raft.launcher.ports import HOST, reserved_ports

LIMIT: Final = 100
"""The requests that the example allows in a minute."""
REQUESTS: Final = 400


def _status(port: int, path: str = "/") -> int | None:
    with suppress(ConnectionRefusedError), closing(HTTPConnection(HOST, port, timeout=60)) as client:
        client.request("GET", path)
        return client.getresponse().status
    return None


def check_rate_limiter(packages: Path, directory: Path) -> Iterator[str]:
    """Yield a message unless exactly the limit passes during a failover, and an outage gives 503."""
    with Nodes(directory) as nodes, Proxy(nodes) as proxy, reserved_ports(1) as (port,):
        server = packages / "venv/bin/uvicorn", "rate_limiter:app", "--workers=2", f"--port={port}", "--no-access-log"
        command = "env", f"REDIS_URL=redis://{proxy.address}", *server
        with running(command, directory / "uvicorn.log", ROOT / "examples/frameworks"), ThreadPoolExecutor(32) as pool:
            until(lambda: _status(port, "/missing") == 404, "uvicorn does not serve")  # the limiter does not count it
            leader, statuses = nodes.leader(), Counter[int | None]()
            for status in pool.map(_status, [port] * REQUESTS):
                statuses[status] += 1
                if statuses.total() == 10:
                    leader.signal(signal.SIGKILL)
            print(f"While the leader was killed, {REQUESTS} requests got these statuses: {dict(statuses)}.")
            if statuses != {200: LIMIT, 429: REQUESTS - LIMIT}:
                yield "The rate limiter has not allowed exactly its limit."
            (victim := next(each for each in nodes.all if each is not leader)).signal(signal.SIGKILL)
            victim.wait()
            began_at = time.monotonic()
            status = _status(port)
            print(f"Without a majority, a request got {status} after {time.monotonic() - began_at:.1f} s.")
            if status != 503:
                yield "The rate limiter has not reported the outage."
            victim.start()
            until(lambda: _status(port) in {200, 429}, "the rate limiter has not recovered")
