"""A process of the campaign `coordination`, which acquires a lock or a leadership again and again.

python -m tests.campaigns.support.contender ADDRESSES lock|election

It prints `holds PID HOLDER TOKEN TIME` after each check of its lease, and `writes PID HOLDER TOKEN TIME` a moment later
without another check, so that a freeze in between makes it write as a former holder. It ends with its parent.
"""

import os
import sys
import time
import uuid
from contextlib import suppress
from typing import Final

import typed_raft

TTL_S: Final = 2.0
WORK_S: Final = {"lock": 0.03, "election": 0.3}


def report(verb: str, holder: str, token: int, at: float) -> None:
    """Print a line with one system call, because several processes share the pipe."""
    os.write(1, f"{verb} {os.getpid()} {holder} {token} {at}\n".encode())


def work(lease: typed_raft.Lease, holder: str, work_s: float) -> None:
    """Write twice, while the lease lasts."""
    for _ in range(2):
        at = time.monotonic()  # read before the check, so the lease was valid at this time
        if lease.is_lost:
            return
        report("holds", holder, lease.token, at)
        time.sleep(work_s)
        report("writes", holder, lease.token, at)


def main(addresses: str, kind: str) -> None:
    """Contend until the parent has ended."""
    parent = os.getppid()
    with typed_raft.connect(addresses) as store:
        lock, election = typed_raft.Lock(store, kind, ttl_s=TTL_S), typed_raft.Election(store, kind, ttl_s=TTL_S)
        while os.getppid() == parent:
            holder = uuid.uuid4().hex
            with (
                suppress(typed_raft.LockLostError, typed_raft.LockTimeoutError, typed_raft.UnavailableError),
                lock.acquire(30) if kind == "lock" else election.campaign(holder, 30) as lease,
            ):
                work(lease, holder, WORK_S[kind])


if __name__ == "__main__":
    main(*sys.argv[1:])
