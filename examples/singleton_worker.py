"""A job that runs in only one process at a time. Start it several times, and kill the one that is working.

python singleton_worker.py 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 NAME
"""

import sys
from contextlib import suppress

import typed_raft


def main(addresses: str, name: str) -> None:
    """Wait to be elected, work while the leadership lasts, and campaign again after losing it."""
    with typed_raft.connect(addresses) as store:
        election = typed_raft.Election(store, "scheduler", ttl_s=5)
        while True:
            try:
                with election.campaign(name) as lease:  # leaving the block resigns, so a successor starts at once
                    while not lease.is_lost:
                        # Pass the token with each write, so that the resource can reject a former leader.
                        print(f"{name} works with token {lease.token}", flush=True)
                        lease.wait_lost(timeout_s=1)
            except typed_raft.LockLostError:
                print(f"{name} is no longer the leader", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
