"""Service discovery. Each process registers its address, and prints all live addresses whenever they change.

python service_discovery.py 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 HOST:PORT

Start it several times. An address disappears at once when its process exits, and about 10 seconds after a crash.

A key expires if the network keeps its process from the cluster, and the process then writes it again. So an address
stays for a while after its key has expired. That time is counted in this process's own renewals, which stop if it is
cut off too.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress

import typed_raft

PREFIX = "services:mail:"
TTL_S = 5
GRACE_RENEWALS = 5
"""A key is renewed four times per TTL, so this gives the other processes at least one TTL to return."""


def live_keys(updates: Iterable[typed_raft.Update[str]], own_key: str) -> Iterator[list[str]]:
    """Yield the keys of the live services whenever they change."""
    missed: dict[str, int] = {}  # for each service, the own renewals since its key was last seen
    known = None
    for update in updates:
        changed = [each.key for each in update.changes if each.type is not None]
        missed = {key: count + (own_key in changed) for key, count in missed.items()} | dict.fromkeys(update.state, 0)
        left = {each.key for each in update.changes if each.value == "down" and each.key not in update.state}
        left |= {key for key, item in update.state.items() if item.value == "down"}
        missed = {key: count for key, count in missed.items() if count < GRACE_RENEWALS and key not in left}
        if sorted(missed) != known:
            yield (known := sorted(missed))


def main(addresses: str, own_address: str) -> None:
    """Register this process, and follow the others."""
    own_key = PREFIX + own_address
    with typed_raft.connect(addresses) as store, typed_raft.ephemeral(store, own_key, "up", ttl_s=TTL_S) as own:
        try:
            for keys in live_keys(typed_raft.watch(store, PREFIX), own_key):
                print(*(key.removeprefix(PREFIX) for key in keys), flush=True)
        finally:
            with suppress(typed_raft.UnavailableError, typed_raft.UnknownOutcomeError):
                own.update("down")  # a watch cannot tell a deleted key from an expired one


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
