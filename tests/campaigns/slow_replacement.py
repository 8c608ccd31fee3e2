"""Waits of the proxy's clients if the leader is killed while a node is being replaced over a slow link.

The replaced node still runs, so a majority is left. The new node comes right after the leader in the proxy's list.
Clients count with plain commands, with 200 pipelined transactions, and on a new connection each time. None may get an
error or a wrong count, or wait for more than 2 s, until the old node is removed.
"""

import signal
import socket
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.harness import real_data
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.harness.runner import Parser
from typed_raft.launcher.ports import HOST
from typed_raft.testing.proxy import LocalProxy

WAIT_S_MAX: Final = 2.0
KINDS: Final = ("plain", "transactions", "reconnecting")
_VALUE_BYTES: Final = 100_000


@contextmanager
def _slow_link(target: int, bytes_per_s: float) -> Iterator[int]:
    """Yield a port that leads to `target`. Each connection carries at most `bytes_per_s` towards it."""

    def pump(source: socket.socket, sink: socket.socket, s_per_byte: float) -> None:
        with suppress(OSError):
            while data := source.recv(16_384):
                sink.sendall(data)
                time.sleep(len(data) * s_per_byte)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def relay(near: socket.socket) -> None:
        with suppress(OSError), near, socket.create_connection((HOST, target)) as far:
            threading.Thread(target=pump, args=(far, near, 0), daemon=True).start()
            pump(near, far, 1 / bytes_per_s)

    def accept() -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server((HOST, 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]


def _count(port: int, kind: str, is_over: threading.Event) -> tuple[int, float]:
    """Increment a key until the end, and return its value and the longest wait. Raises at any other reply."""
    count, longest_s = 0, 0.0
    requests = [("MULTI",), ("INCR", kind), ("EXEC",)] * 200 if kind == "transactions" else [("INCR", kind)]
    with redis.Redis(HOST, port, retry=Retry(NoBackoff(), 0), socket_timeout=60) as client:
        while not is_over.wait(0.02):
            began_at, pipeline = time.monotonic(), client.pipeline(transaction=False)
            for request in requests:
                pipeline.execute_command(*request)
            replies = pipeline.execute()
            longest_s = max(longest_s, time.monotonic() - began_at)
            for (value,) in replies[2::3] or [replies]:
                if value != (count := count + 1):
                    raise AssertionError(f"The {kind} client got {value} instead of {count}.")
            if kind == "reconnecting":
                client.connection_pool.disconnect()
    return count, longest_s


def add_options(parser: Parser) -> None:
    parser.number("--megabytes", 50, "size of the data")
    parser.number("--rate", 2000, "speed of the link, in kB/s")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    is_over, transfer_s = threading.Event(), options.megabytes * 1000 / options.rate
    with Nodes(directory) as nodes, _slow_link(port := free_ports(1)[0], options.rate * 1000) as outer:
        nodes.elections.end()
        with nodes.leader().endpoint.connect() as client:
            for number in range(options.megabytes * 10**6 // _VALUE_BYTES):
                client.set(f"key:{number}", real_data.value(number, _VALUE_BYTES))
        leader, (replaced, other) = nodes.leader(), nodes.followers()
        endpoint = Endpoint(port=port, address=f"{HOST}:{outer}", options=("--listen", f"{HOST}:{port}"))
        new = nodes.add("--join", leader.name, "--replace", replaced.id(), endpoint=endpoint)
        new.start()
        until(lambda: " serves " in new.output, "the new node has not joined")
        with LocalProxy(each.name for each in (leader, new, replaced, other)) as proxy, ThreadPoolExecutor() as pool:
            clients = {kind: pool.submit(_count, proxy.port, kind, is_over) for kind in KINDS}
            try:
                time.sleep(transfer_s / 8)
                if nodes.standing(other).get(new.name) != "newcomer":
                    yield "The new node was not catching up when the leader was killed."
                leader.signal(signal.SIGKILL)
                until(
                    lambda: not is_over.wait(0.5) and replaced.name not in (nodes.standing(other) or [replaced.name]),
                    "the old node is still a member",
                    30 + 5 * transfer_s,
                )
                time.sleep(WAIT_S_MAX)
            finally:
                is_over.set()
            for kind, result in clients.items():
                count, longest_s = result.result()
                print(f"{kind}: {count:,} increments without an error; longest wait {longest_s:.2f} s.")
                if longest_s > WAIT_S_MAX:
                    yield f"The {kind} client waited for {longest_s:.2f} s."
