"""Service discovery. Each process registers its address, and prints all live addresses whenever they change.

python service_discovery.py 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 HOST:PORT

Start it several times. An address disappears at once when its process exits, and within 5 seconds after a crash.
"""

import sys
from contextlib import suppress

import typed_raft

PREFIX = "services:mail:"


def main(addresses: str, own_address: str) -> None:
    """Register this process, and follow the others."""
    with typed_raft.connect(addresses) as store, typed_raft.ephemeral(store, PREFIX + own_address, "up", ttl_s=5):
        known = None
        for update in typed_raft.watch(store, PREFIX):
            live = sorted(key.removeprefix(PREFIX) for key in update.state)
            if live != known:  # each renewal is an update too, because it changes a key's expiry time
                print(*live, flush=True)
                known = live


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
