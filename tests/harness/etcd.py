"""A three-member etcd cluster on loopback that syncs to disk, for comparison.

Requires Debian's etcd-server, etcd-client and nghttp2-client.
"""

import json
import os
import re
import shutil
import subprocess
import time
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from types import TracebackType
from typing import Final

from tests.harness.throughput import Load, Throughput
from typed_raft.launcher.ports import free_ports

PROGRAMS: Final = ("etcd", "etcdctl", "h2load")
SERVES_S: Final = 30.0
_TRY_S: Final = 0.05
KEY: Final = b"K" * 32
VALUE: Final = b"v" * 32
_FINISHED: Final = re.compile(r"finished in .*?, ([0-9.]+) req/s")
_METHOD: Final = {"SET": "Put", "GET": "Range"}


def is_installed() -> bool:
    """Return true if etcd, etcdctl and h2load are all on the PATH."""
    return all(shutil.which(program) for program in PROGRAMS)


class Etcd:
    """A three-member etcd cluster whose processes are killed at the end of the `with` block."""

    name: Final = "etcd"

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._members: Final[dict[int, subprocess.Popen[bytes]]] = {}
        urls = [f"http://127.0.0.1:{port}" for port in free_ports(6)]
        self._clients: Final = urls[:3]
        self._peers: Final = urls[3:]
        self._leader = ""

    def __enter__(self) -> "Etcd":
        """Start the members and wait until one is the leader."""
        self._directory.mkdir()
        for name, message in (("SET", _field(1, KEY) + _field(2, VALUE)), ("GET", _field(1, KEY))):
            (self._directory / name).write_bytes(b"\0" + len(message).to_bytes(4, "big") + message)
        try:
            for number in range(len(self._peers)):
                self._start(number)
            self._leader = self._found_leader()
        except BaseException:
            self._end()
            raise
        return self

    def _start(self, number: int) -> None:
        cluster = ",".join(f"n{each}={peer}" for each, peer in enumerate(self._peers))
        client, peer = self._clients[number], self._peers[number]
        command = [
            *("etcd", "--name", f"n{number}", "--data-dir", str(self._directory / f"n{number}")),
            *("--listen-client-urls", client, "--advertise-client-urls", client),
            *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer),
            *("--initial-cluster", cluster, "--initial-cluster-state", "new"),
        ]
        with (self._directory / f"n{number}.log").open("ab") as log:
            self._members[number] = subprocess.Popen(command, stdout=log, stderr=log)

    def failover_s(self) -> float:
        """Kill the leader, and return the seconds until a write at a follower succeeds. Then restart the member."""
        victim = self._clients.index(self._leader)
        follower = self._clients[victim - 1]
        _write(follower)
        began = time.monotonic()
        self._members[victim].kill()
        self._members[victim].wait()
        _write(follower)
        took_s = time.monotonic() - began
        self._start(victim)
        _write(self._clients[victim])
        self._leader = self._found_leader()
        return took_s

    def _found_leader(self) -> str:
        until = time.monotonic() + SERVES_S
        command = ["etcdctl", "--endpoints", ",".join(self._clients), "endpoint", "status"]
        while time.monotonic() < until:
            said = subprocess.run(command, capture_output=True, text=True, check=False, env=_ENVIRONMENT)
            for line in said.stdout.splitlines():
                address, _, _, _, leads, *_ = (word.strip() for word in line.split(","))
                if leads == "true":
                    return address
            time.sleep(0.2)
        raise TimeoutError(f"etcd elected no leader within {SERVES_S:.0f} s.")

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Kill the members."""
        self._end()

    def _end(self) -> None:
        for member in self._members.values():
            member.kill()
        for member in self._members.values():
            member.wait()

    def run_load(self, load: Load) -> Throughput | None:
        """Measure the load at the leader with `h2load`. Returns None for a pipelined load, which etcd's
        protocol lacks.
        """
        if load.pipeline > 1:
            return None
        kind, connections, requests = load.kind, load.connections, load.requests
        log = self._directory / "answers"
        log.unlink(missing_ok=True)
        said = subprocess.run(
            [
                *("h2load", "-n", str(requests), "-c", str(connections), "-m", "1", f"--log-file={log}"),
                *("-H", "content-type: application/grpc", "-H", "te: trailers", "-d", str(self._directory / kind)),
                f"{self._leader}/etcdserverpb.KV/{_METHOD[kind]}",
            ],
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        finished = _FINISHED.search(said)
        if finished is None or f"{requests} succeeded" not in said:
            raise RuntimeError(f"h2load failed: {said[-1000:]}")
        took_ms = sorted(int(line.split()[2]) / 1000 for line in log.read_text().splitlines())
        p50, p99 = (took_ms[int(share * (len(took_ms) - 1))] for share in (0.5, 0.99))
        return Throughput(per_s=float(finished[1]), p50_ms=p50, p99_ms=p99)


_ENVIRONMENT: Final = {"ETCDCTL_API": "3", "PATH": os.environ.get("PATH", os.defpath)}


def _write(url: str) -> None:
    """Write a key through a member's JSON gateway. A write that went to a dead leader hangs, so each try is short."""
    until = time.monotonic() + SERVES_S
    while time.monotonic() < until:
        connection = HTTPConnection(url.removeprefix("http://"), timeout=_TRY_S)
        with closing(connection), suppress(OSError, HTTPException):
            connection.request("POST", "/v3/kv/put", json.dumps({"key": "a2V5", "value": "MQ=="}))
            if connection.getresponse().status == HTTPStatus.OK:
                return
        time.sleep(0.005)
    raise TimeoutError(f"etcd accepted no write within {SERVES_S:.0f} s.")


def _field(number: int, text: bytes) -> bytes:
    """Encode a length-delimited protobuf field of fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(text)]) + text
