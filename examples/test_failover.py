"""A test of application code under a failover: ticket numbers stay unique while the leader is killed."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from typed_raft.history import History
from typed_raft.testing import LocalCluster, LocalNode


def next_ticket(store: redis.Redis) -> int:
    """Return a ticket number that no other caller gets. This is the application code."""
    return store.incr("tickets")


def draw_tickets(node: LocalNode, history: History, count: int) -> list[int]:
    """Draw `count` tickets through one node. A failed attempt may skip a number, but never repeats one."""
    tickets: list[int] = []
    deadline = time.monotonic() + 60
    with redis.Redis(node.host, node.port, retry=Retry(NoBackoff(), 0), socket_timeout=6) as store:
        while len(tickets) < count and time.monotonic() < deadline:
            with suppress(redis.RedisError), history.record("INCR", "tickets") as call:
                tickets.append(next_ticket(store))
                call.reply = tickets[-1]
    return tickets


def test_example_ticket_counter_issues_unique_tickets_across_a_failover(raft_cluster: LocalCluster) -> None:
    """The fixture `raft_cluster` runs three real nodes."""
    history, leader, followers = History(), raft_cluster.leader(), raft_cluster.followers()
    tickets = draw_tickets(leader, history, 10)
    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(draw_tickets, node, history, 100) for node in followers]
        leader.kill()
    tickets += [ticket for client in clients for ticket in client.result()]
    leader.restart()
    tickets += draw_tickets(leader, history, 10)

    assert len(set(tickets)) == 220
    history.check()
