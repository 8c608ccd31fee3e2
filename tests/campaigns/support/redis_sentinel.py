"""A real Redis with Sentinel on loopback: one master, two replicas and three sentinels."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.harness.nodes import until
from tests.harness.programs import running
from typed_raft.launcher.ports import HOST, reserved_ports

SERVICE: Final = "typed-raft"
"""The service name, chosen so that clients have the same settings for both stores."""


class RedisWithSentinel:
    """Six `redis-server` processes, which end when `stack` closes."""

    def __init__(self, stack: ExitStack, directory: Path) -> None:
        ports = stack.enter_context(reserved_ports(6))
        self.sentinels: Final = ports[3:]
        self._directory: Final = directory
        self._servers: Final = {port: stack.enter_context(ExitStack()) for port in ports[:3]}
        for port in self._servers:
            self._start_server(port, master=ports[0])
        settings = (
            f"sentinel monitor {SERVICE} {HOST} {ports[0]} 2",
            f"sentinel down-after-milliseconds {SERVICE} 1000",
            f"sentinel failover-timeout {SERVICE} 5000",
        )
        until(self._replicas_are_online, "the Redis replicas are not online")
        for port in self.sentinels:
            stack.enter_context(self._process(port, settings, "--sentinel"))
        until(self._is_ready, "the sentinels are not ready")

    def master(self) -> int:
        """Return the port of the master according to the first sentinel."""
        return int(_info(self.sentinels[0], "sentinel")["master0"]["address"].rpartition(":")[2])

    def kill_master(self) -> None:
        """Kill the master with SIGKILL, wait for the failover, and restart the killed server as a replica."""
        victim = self.master()
        self._servers[victim].close()
        until(lambda: self.master() != victim, "Sentinel has not promoted a replica")
        self._start_server(victim, self.master())
        until(lambda: self._is_ready() and self._replicas_are_online(), "Redis has not recovered")

    def _start_server(self, port: int, master: int) -> None:
        role = () if port == master else (f"replicaof {HOST} {master}",)
        self._servers[port].enter_context(self._process(port, ("appendonly yes", "repl-diskless-sync-delay 0", *role)))

    @contextmanager
    def _process(self, port: int, settings: tuple[str, ...], *options: str) -> Iterator[None]:
        directory = self._directory / str(port)
        directory.mkdir(exist_ok=True)
        lines = (f"bind {HOST}", f"port {port}", "logfile redis.log", *settings)
        (directory / "redis.conf").write_text("\n".join(lines), "utf-8")
        with running(("redis-server", "redis.conf", *options), directory / "errors.log", directory):
            yield

    def _replicas_are_online(self) -> bool:
        return [_info(port, "replication").get("master_link_status") for port in self._servers].count("up") == 2

    def _is_ready(self) -> bool:
        """Return True if all sentinels know each other and both replicas, and name the same healthy master."""
        views = [_info(port, "sentinel").get("master0", {}) for port in self.sentinels]
        healthy = {"status": "ok", "slaves": 2, "sentinels": 3}
        return all(view == views[0] | healthy for view in views)


def _info(port: int, section: str) -> dict[str, Any]:
    """Return a section of INFO, which is empty while the server is starting."""
    with suppress(redis.ConnectionError), redis.Redis(HOST, port, retry=Retry(NoBackoff(), 0)) as client:
        return dict(client.info(section))
    return {}
