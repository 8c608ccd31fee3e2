"""Tests of the lock service in virtual time: one failover by hand, and many at random."""

from random import Random

import pytest
from locks import Acquire, Holders, Locks, Release

from typed_raft.testing import VirtualCluster, explore


def test_a_lock_outlives_the_leader() -> None:
    """The new leader knows the lease, and the old one catches up."""
    with VirtualCluster(Locks, seed=1) as cluster:
        token = cluster.submit(Acquire("door", "ann", now=0))
        cluster.kill(old := cluster.leader())

        with pytest.raises(ValueError, match="ann holds door"):
            cluster.submit(Acquire("door", "bob", now=5))
        assert cluster.submit(Acquire("door", "bob", now=11)) == token + 1

        cluster.restart(old)
        cluster.settle()
        assert cluster.state(old).leases["door"].owner == "bob"


type Request = Acquire | Release | Holders


def any_request(random: Random) -> Request:
    """Draw from few names, so that the requests meet."""
    lock, owner = random.choice(["door", "gate"]), random.choice(["ann", "bob"])
    acquire = Acquire(lock, owner, now=random.uniform(0, 1000))
    requests: list[Request] = [acquire, Release(lock, random.randrange(10)), Holders()]
    return random.choice(requests)


def test_random_faults() -> None:
    """Each seed has its own crashes, partitions and lost messages."""
    explore(Locks, any_request)


def tokens_differ(locks: Locks) -> bool:
    """A token fences out earlier holders only if it is never issued twice."""
    tokens = [lease.token for lease in locks.leases.values()]
    return len(set(tokens)) == len(tokens)


def likely_request(random: Random, locks: Locks) -> Request:
    """Often release a lock that is held, with the right token."""
    if locks.leases and random.random() < 0.3:
        lock = random.choice(list(locks.leases))
        return Release(lock, locks.leases[lock].token)
    return any_request(random)


def test_tokens_differ() -> None:
    """The invariant holds after each command."""
    print(explore(Locks, likely_request, invariants=[tokens_differ], seeds=range(5)))
