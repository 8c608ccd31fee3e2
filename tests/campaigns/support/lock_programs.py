"""The programs of the campaign `locks`, which run with other packages or releases, and the check of their journal.

Each holder appends `begin TOKEN PID` and `end TOKEN PID` to the journal.
"""

import http.client
import os
import socket
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from itertools import pairwise
from pathlib import Path
from typing import Final

from tests.harness.nodes import ROOT

_WORK: Final = """
import os, random, sys, time, typed_raft, typed_raft.asyncio

def work(journal, lease):
    for word in ("begin", "end"):
        with open(journal, "a") as file:
            file.write(f"{word} {lease.token} {os.getpid()}\\n")
        time.sleep(0.001)
"""

CONTENDER: Final = f"""{_WORK}
assert typed_raft.__file__.startswith(os.getcwd())
with typed_raft.connect(sys.argv[1]) as store:
    for _ in range(int(sys.argv[3])):
        with typed_raft.Lock(store, "upgrade") as lease:
            work(sys.argv[2], lease)
        time.sleep(random.choice([0, 0.02]))  # the queue is empty at times
"""

_SERVICE: Final = f"""{_WORK}
from fastapi import Depends, FastAPI

app, journal = FastAPI(), os.environ["JOURNAL"]
lock = typed_raft.Lock(typed_raft.connect(os.environ["STORE"]), "web", ttl_s=60)
tasks_lock = typed_raft.asyncio.Lock(typed_raft.asyncio.connect(os.environ["STORE"]), "web", ttl_s=60)
with lock:  # the workers inherit a client that has been used
    pass

def in_threads():
    with lock as lease:
        yield lease

async def in_task():
    async with tasks_lock as lease:
        yield lease

@app.post("/threads")
def threads(lease=Depends(in_threads)):
    work(journal, lease)

@app.post("/tasks")
async def tasks(lease=Depends(in_task)):
    work(journal, lease)
"""


def journal_violations(lines: Sequence[str]) -> Iterator[str]:
    """Yield the overlaps of holders, and the tokens that have not grown."""
    for before, after in pairwise(map(str.split, lines)):
        if before[0] == "begin" and after[:2] != ["end", before[1]]:
            yield f"the holders of the tokens {before[1]} and {after[1]} overlapped"
        elif after[0] == "begin" and int(after[1]) <= int(before[1]):
            yield f"token {after[1]} was held after token {before[1]}"


@contextmanager
def gunicorn(python: str | Path, *arguments: str, environment: dict[str, str]) -> Iterator[int]:
    """Run an ASGI application with `--preload` on a loopback port, and yield the port."""
    with socket.create_server(("127.0.0.1", 0), backlog=128) as listener:
        options = "--preload", "-k", "uvicorn_worker.UvicornWorker", "--log-level", "warning"
        command = python, "-m", "gunicorn", *options, "--bind", f"fd://{listener.fileno()}", *arguments
        process = subprocess.Popen(command, cwd=ROOT, env=os.environ | environment, pass_fds=[listener.fileno()])
        port = listener.getsockname()[1]
    try:
        yield port
    finally:
        process.terminate()
        process.wait()


@contextmanager
def web_service(python: Path, addresses: Sequence[str], journal: Path) -> Iterator[int]:
    """Run four workers that are replaced after about 100 requests each, and yield their port."""
    journal.with_name("service.py").write_text(_SERVICE, "utf-8")
    environment = {"STORE": ",".join(addresses), "JOURNAL": str(journal), "PYTHONPATH": str(journal.parent)}
    options = "--workers", "4", "--max-requests", "80", "--max-requests-jitter", "40"
    with gunicorn(python, *options, "service:app", environment=environment) as port:
        yield port


def post(port: int, path: str) -> int:
    """Return the status of a request, or 0. It is repeated if a worker that is being replaced closes the connection."""
    for _ in range(3):
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
            try:
                connection.request("POST", path)
                return connection.getresponse().status
            except ConnectionError:
                continue
    return 0
