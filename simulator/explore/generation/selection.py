"""The names that `explore --situation` accepts, and the seeds that belong to each."""

from collections.abc import Iterator, Mapping
from itertools import count
from typing import Final

from simulator.explore.generation.added import ADDED
from simulator.explore.generation.generator import generate_scenario, situation

SUMMARIES: Final[Mapping[str, str]] = {
    "control": "all scenarios that also run a server's control actors, such as health checks",
    "ordinary": "get/put clients under random faults",
    "redis": "Redis clients under random faults",
    "members": "membership changes",
    "ballots": "split votes, while voters restart",
    "feud": "leaders that take turns, and reach only a minority",
    "laggards": "faults during snapshot transfers",
    "naps": "reads from a leader that was paused and replaced",
    "strangers": "nodes that lose their disks before all peers have registered the disk IDs",
    "unheard": "writes that a leader cannot replicate",
    "usurpers": "elections right after a lease ends",
    "interrupted_transfer": "a restart of the receiver of a snapshot",
    "late_acknowledgements": "acknowledgements of entries that were overwritten",
    "late_votes": "votes that arrive in a later election",
    "lost_appends": "lost AppendEntries under a stable leader",
    "replaced_writes": "entries that are overwritten during a disk sync",
    "crashed_leaders": "fast failover after a crash",
    "mixed_timeouts": "nodes with different election timeouts",
    "resets_under_leases": "closed connections with lease reads",
    "single_resets": "a closed connection, which must cause no election",
    "step_downs": "leaders that step down",
    "small_clusters": "one or two nodes",
    "latecomers": "replies and confirmations that are outdated on arrival",
    "wrong_clocks": "wrong wall clocks, while keys expire",
    "large_commands": "commands that keep a node busy for seconds",
    "stuck_store": "a store that hangs",
    "large_strings": "edits of large strings during a rolling upgrade",
    "sessions": "clients with sessions, while nodes fail",
    "streams": "streams and consumer groups",
    "expiry": "keys with TTLs",
    "hashes_and_sets": "commands on hashes and sets",
    "lists_and_sorted_sets": "commands on lists and sorted sets",
    "watched_strings": "WATCH on strings",
    "watched_collections": "WATCH on hashes and sets",
    "short_lived_keys": "WATCH on keys that are created and deleted",
    "pipelines": "pipelines, while commits are slow",
    "blocking": "blocking pops",
    "change_feed": "the change feed, across snapshots",
    "lossy_replies": "lost replies of a stable leader",
    "lost_requests": "lost replies, and then lost requests",
    "late_requests": "requests that reach a leader in a later term",
    "replies_lost_with_leader": "lost replies, so that a forwarding node learns outcomes only from the log",
    "hidden_writes": "forwarded writes that the forwarding node sees only inside a snapshot",
    "overwritten_batches": "batches that the next leader overwrites",
    "health": "verdicts on health and readiness",
    "different_data": "nodes with wrong data",
    "password_files": "changes of the password files",
    **{name: each.summary for name, each in ADDED.items()},
}
"""A line of help for each name. Each seed belongs to one of them, and may belong to `control` too."""


def seeds_of(name: str, first: int) -> Iterator[int]:
    """Yield the seeds from `first` on that generate the situation `name`."""
    if name == "control":
        return (seed for seed in count(first) if (redis := generate_scenario(seed).redis) and redis.control)
    return (seed for seed in count(first) if (situation(seed) or "ordinary") == name)
