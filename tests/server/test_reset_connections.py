"""Real nodes whose connections to each other are reset although no process has died."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
import redis

from tests.harness.links import RelayedLinks, relayed
from tests.harness.nodes import Node, Nodes, until
from tests.sizes import sized

pytestmark = pytest.mark.processes


@contextmanager
def writing(node: Node) -> Iterator[list[int]]:
    """Increment a key at a node for the duration of the block, and collect the replies."""
    counts: list[int] = []
    stop = threading.Event()

    def write() -> None:
        with node.endpoint.connect() as client:
            while not stop.is_set():
                counts.append(client.incr("count"))

    with ThreadPoolExecutor() as threads:
        writer = threads.submit(write)
        try:
            yield counts
        finally:
            stop.set()
        writer.result()


def test_resets_of_one_connection_under_load_cause_no_election(tmp_path: Path) -> None:
    """The check of `Nodes` fails the test after an election."""
    with relayed() as links, Nodes(tmp_path, links.endpoints) as nodes:
        leader = nodes.all.index(nodes.leader())
        link = (leader, (leader + 1) % 3)
        with writing(nodes.all[leader]) as counts, nodes.all[link[1]].endpoint.connect() as follower:
            for _ in range(sized(200)):
                links.set_state(link, "closed")
                links.set_state(link, "open")
                written = counts[-1] if counts else 0
                assert int(follower.get("count") or 0) >= written  # the reply needs the link to be back
        assert counts == list(range(1, len(counts) + 1))


def read_at_isolated_leader(nodes: Nodes, links: RelayedLinks, leader: Node, value: str) -> str | None:
    """Close all connections of the leader, write `value` at its successor, and then read at the old leader."""
    number = nodes.all.index(leader)
    other = nodes.all[number - 1]
    with leader.endpoint.connect() as stale, other.endpoint.connect() as client:
        for link in (link for link in links.all if number in link):
            links.set_state(link, "closed")

        def is_written() -> bool:
            with suppress(redis.ResponseError):
                return bool(client.set("key", value))
            return False

        until(is_written, "the other nodes have elected no leader")
        try:
            stale.connection.send_command("GET", "key")
            return stale.connection.read_response() if stale.connection.can_read(timeout=0.2) else None
        except redis.RedisError:
            return None
        finally:
            links.open()


@pytest.mark.parametrize("reads", ["lease", "majority"])
def test_leader_whose_connections_are_all_reset_serves_no_stale_read(tmp_path: Path, reads: str) -> None:
    with relayed() as links, Nodes(tmp_path, links.endpoints, ("--reads", reads)) as nodes:
        nodes.elections.end()
        for number in range(sized(10)):
            for node in nodes.all:
                node.wait_until_serving()
            leader = nodes.leader()
            with leader.endpoint.connect() as client:
                client.set("key", "old")
            assert read_at_isolated_leader(nodes, links, leader, f"new {number}") != "old"
