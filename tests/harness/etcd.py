"""A three-member etcd cluster on loopback that syncs to disk, for comparison. It needs `etcd` and `etcdctl`."""

import json
import os
import subprocess
import time
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Final, Self

from tests.harness.nodes import READY_TIMEOUT_S, free_ports, until
from typed_raft.launcher.process import NodeProcess

_TRY_S: Final = 0.05
_ENVIRONMENT: Final = {"ETCDCTL_API": "3", "PATH": os.environ.get("PATH", os.defpath)}


class Etcd:
    """A cluster whose processes are killed at the end of the `with` block."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self._members: Final = [NodeProcess(directory / f"n{number}") for number in range(3)]
        urls = [f"http://127.0.0.1:{port}" for port in free_ports(6)]
        self._clients: Final = urls[:3]
        self._peers: Final = urls[3:]

    def __enter__(self) -> Self:
        """Start the members, without waiting for them."""
        for number in range(len(self._members)):
            self._start(number)
        return self

    def __exit__(self, *_: object) -> None:
        """Kill the members."""
        for member in self._members:
            member.close()

    def _start(self, number: int) -> None:
        cluster = ",".join(f"n{each}={peer}" for each, peer in enumerate(self._peers))
        member, client, peer = self._members[number], self._clients[number], self._peers[number]
        command = [
            *("etcd", "--name", f"n{number}", "--data-dir", str(member.directory)),
            *("--listen-client-urls", client, "--advertise-client-urls", client),
            *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer),
            *("--initial-cluster", cluster, "--initial-cluster-state", "new"),
        ]
        member.spawn(command, os.environ)

    def leader(self) -> str:
        """Wait for a leader, and return its URL for clients."""
        command = ["etcdctl", "--endpoints", ",".join(self._clients), "endpoint", "status"]

        def find() -> str | None:
            lines = subprocess.run(command, capture_output=True, text=True, check=False, env=_ENVIRONMENT).stdout
            return next((row[0] for line in lines.splitlines() if (row := line.split(", "))[4] == "true"), None)

        return until(find, "etcd has no leader")

    def failover_s(self) -> float:
        """Kill the leader, and return the seconds until a write at a follower succeeds. Then restart the member."""
        victim = self._clients.index(self.leader())
        follower = self._clients[victim - 1]
        _write(follower)
        began = time.monotonic()
        self._members[victim].kill()
        _write(follower)
        took_s = time.monotonic() - began
        self._start(victim)
        _write(self._clients[victim])
        return took_s


def _write(url: str) -> None:
    """Write a key through a member's JSON gateway. A write that went to a dead leader hangs, so each try is short."""
    deadline = time.monotonic() + READY_TIMEOUT_S
    while time.monotonic() < deadline:
        connection = HTTPConnection(url.removeprefix("http://"), timeout=_TRY_S)
        with closing(connection), suppress(OSError, HTTPException):
            connection.request("POST", "/v3/kv/put", json.dumps({"key": "a2V5", "value": "MQ=="}))
            if connection.getresponse().status == HTTPStatus.OK:
                return
        time.sleep(0.005)
    raise TimeoutError(f"etcd accepted no write within {READY_TIMEOUT_S:.0f} s.")
