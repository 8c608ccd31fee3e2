"""`python -m benchmarks NAME [OPTION ...]`: run one benchmark, or list all of them."""

import sys
from collections.abc import Sequence
from typing import Final

from tests.harness import runner
from tests.harness.runner import Entry

BENCHMARKS: Final = {
    "archive": Entry("2 min", "effect of the archiver on the throughput of SET, and the archive's age"),
    "backup": Entry("3 min", "duration of a backup of 1 GB of large values, and its effect on latency"),
    "blocked": Entry("1 min", "effect of 1,000 clients blocked in BLPOP on other clients"),
    "bulk": Entry("2 min", "CPU time of large commands, a restart after them, pipelined SET and a first start"),
    "churn": Entry("10 min", "peak memory and disk while data is overwritten and deleted, and nodes restart"),
    "cluster": Entry("3 min", "throughput, latency and CPU time of SET and GET: direct, through the proxy, and etcd"),
    "console": Entry("3 min", "CPU time of an open console, and duration of its searches, on 1,000,000 keys"),
    "expiry": Entry("4 min", "latency while 1,000,000 keys expire in the same second"),
    "fixture": Entry("1 min", "start-up time of the test fixture LocalCluster, relative to one node"),
    "idle": Entry("1 min", "wake-ups and CPU time of an idle cluster"),
    "jobs": Entry("3 min", "jobs per second of BullMQ, Celery and RQ, singly and in batches, compared with Redis"),
    "large-store": Entry("5 min", "restart, catch-up and join times with 1 GB of large values (needs 6 GB of disk)"),
    "libraries": Entry("3 min", "recorded requests of Django, Celery, RQ, BullMQ and a limiter, on each path"),
    "listeners": Entry("2 min", "CPU time of writes and PUBLISH beside subscribers, patterns and idle watchers"),
    "lua-libraries": Entry("1 min", "CPU time of cjson and cmsgpack in scripts, compared with Redis"),
    "members": Entry("5 min", "cost of adding to and deleting collections of 1,000,000 members"),
    "migration": Entry("3 min", "rate and memory of importing 1,000,000 keys, compared with pipelined SET"),
    "nested-commands": Entry("2 min", "CPU time of an object's bulk commands whose nested commands raise"),
    "objects": Entry("4 min", "calls of a replicated object, compared with Lua and PySyncObj, and on a large Map"),
    "ordinary-data": Entry("1 min", "memory, and fill, join, restart, backup and export times of 200,000 small hashes"),
    "play-view": Entry("10 min", "time until `play --browser` opens, and until a click shows its result"),
    "scaling": Entry("1 min", "growth of each command's CPU time, compared with the complexity in Redis"),
    "scrub": Entry("6 min", "rate of SET and pauses while 300 MB are scrubbed and compared"),
    "sessions": Entry("1 min", "rate of SET with a session and through the proxy, relative to plain SET"),
    "sizing": Entry("20 min", "bytes per key of real data beside Redis, and the peak memory of a node with 200 MB"),
    "slices": Entry("1 min", "other clients' longest wait while 200,000 members are written at once, and in slices"),
    "slow-follower": Entry("1 min", "write latency while one follower is slowed by 20 ms"),
    "slow-link": Entry("2 min", "bytes sent per useful byte at 20 Mbit/s, and a join with 50 MB over that link"),
    "sorted-maps": Entry("1 min", "the first ten entries of a SortedMap of 200,000, relative to one of 100"),
    "timers": Entry("1 min", "delay of the timers of replicated objects, and idle CPU use with 100,000 pending"),
    "trail": Entry("1 min", "rate of SET with each level of the audit trail"),
    "transfers": Entry("1 min", "write interruption during leadership transfers"),
    "watches": Entry("1 min", "CPU time of a write to a replicated object with 150 watched queries, relative to none"),
    "work": Entry("3 min", "calls, bytecodes, deliveries, wake-ups and system calls for one request"),
}
_FOOTER: Final = """A benchmark that has a target fails if it misses it.
A target for a time is a ratio within the run, or follows from a timeout of the protocol.
The fault campaigns, such as cluster-kills and exactly-once, are in `python -m tests.campaigns`."""


def main(arguments: Sequence[str]) -> int:
    """Run the named benchmark, and return the exit code."""
    return runner.main("benchmarks", BENCHMARKS, _FOOTER, arguments)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
