"""`python -m benchmarks NAME [OPTION ...]`: run one benchmark, or list all of them."""

import difflib
import runpy
import sys
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple


class Benchmark(NamedTuple):
    """A line of the listing. `duration` is approximate, and for the default options."""

    duration: str
    summary: str


SERVER: Final = {
    "archive": Benchmark("2 min", "effect of the archiver on the throughput of SET, and the archive's age"),
    "archiver-outage": Benchmark("3 min", "the archive and the nodes' disks after an archiver's long outage"),
    "backup": Benchmark("3 min", "duration of a 1 GB backup, and its effect on latency"),
    "blocked": Benchmark("1 min", "effect of 1,000 clients blocked in BLPOP on other clients"),
    "bulk": Benchmark("2 min", "CPU time of large commands, a restart after them, pipelined SET and a first start"),
    "churn": Benchmark("10 min", "peak memory and disk while data is overwritten and deleted, and nodes restart"),
    "cluster": Benchmark("3 min", "throughput, latency and CPU time of SET and GET, compared with etcd if installed"),
    "console": Benchmark("3 min", "CPU time of an open console, and duration of its searches, on 1,000,000 keys"),
    "expiry": Benchmark("4 min", "latency while 1,000,000 keys expire in the same second"),
    "fixture": Benchmark("1 min", "start-up time of the test fixture LocalCluster, relative to one node"),
    "large-commands": Benchmark("12 min", "elections and errors while every command runs on the largest data"),
    "large-store": Benchmark("5 min", "restart, catch-up and join times with 1 GB of data (needs 6 GB of disk)"),
    "listeners": Benchmark("2 min", "CPU time of writes and PUBLISH beside subscribers, patterns and idle watchers"),
    "lua-libraries": Benchmark("1 min", "CPU time of cjson and cmsgpack in scripts, compared with Redis"),
    "members": Benchmark("5 min", "cost of adding to and deleting collections of 1,000,000 members"),
    "migration": Benchmark("3 min", "rate and memory of importing 1,000,000 keys, compared with pipelined SET"),
    "objects": Benchmark("4 min", "calls of a replicated object, compared with Lua and PySyncObj, and on a large Map"),
    "rolling-restart": Benchmark(
        "1 min", "write delays in a rolling restart that waits for /readyz, with 200 MB missed"
    ),
    "scaling": Benchmark("1 min", "growth of each command's CPU time, compared with the complexity in Redis"),
    "sessions": Benchmark("1 min", "rate of SET with a session and through the proxy, relative to plain SET"),
    "slow-follower": Benchmark("1 min", "write latency while one follower is slowed by 20 ms"),
    "steady-load": Benchmark("60 min", "elections, errors and resource growth under an application's load, with TLS"),
    "trail": Benchmark("1 min", "rate of SET with each level of the audit trail"),
    "transfers": Benchmark("1 min", "write interruption during leadership transfers"),
}
FAULT_TESTS: Final = {
    "changing-members": Benchmark("2 min", "nodes join, leave, are replaced and move, in network namespaces"),
    "client-failover": Benchmark("7 min", "recovery of client libraries when the node that they use is lost"),
    "cluster-kills": Benchmark("3 min", "consistency while nodes are killed, paused and partitioned"),
    "cluster-machines": Benchmark(
        "2 min", "the faults of cluster-kills with TLS, and a check that traffic is encrypted"
    ),
    "coordination": Benchmark("2 min", "Lock, Election and watch while nodes and holders are killed and paused"),
    "exactly-once": Benchmark("12 min", "counters, Celery and a subscriber through the proxy or connect, under faults"),
    "invitations": Benchmark("2 min", "joining by invitation, certificate renewal, rejection of a removed node"),
    "job-queues": Benchmark(
        "4 min", "jobs of RQ and BullMQ that are lost in ten kills, here or on Redis with Sentinel"
    ),
    "object-faults": Benchmark("2 min", "exactly-once transfers in a replicated object during 30 faults"),
    "object-migration": Benchmark("3 min", "a Map's migration during a rolling restart, or its delay of other clients"),
    "point-in-time": Benchmark("2 min", "restores from an archive after nodes and the archiver were killed"),
    "locks": Benchmark("2 min", "Lock with 200 waiters, 10,000 names, a client of 0.2.0, and under gunicorn"),
    "watchers": Benchmark("10 min", "exactly-once change feed during 200 kills (far longer on a slow machine)"),
}
GROUPS: Final[Mapping[str, Mapping[str, Benchmark]]] = {
    "Server performance": SERVER,
    "Server fault and compatibility tests": FAULT_TESTS,
}
NAMES: Final = tuple(name for group in GROUPS.values() for name in group)


def listing() -> str:
    """Return the help text, with one line per benchmark."""
    lines = ["usage: python -m benchmarks NAME [OPTION ...]"]
    for title, group in GROUPS.items():
        lines += ["", f"{title}:"]
        lines += [f"  {name:<17}{each.duration:>7}  {each.summary}" for name, each in group.items()]
    lines += [
        "",
        "Durations are approximate. `python -m benchmarks NAME --help` describes a benchmark and its options.",
    ]
    return "\n".join(lines)


def main(arguments: Sequence[str]) -> int:
    """Run the named benchmark as the main module; one that fails exits with its own code."""
    if not arguments or arguments[0] in {"-h", "--help"}:
        print(listing())
        return 0
    name = arguments[0].replace("_", "-")
    if name not in NAMES:
        hint = "".join(f" Did you mean {close!r}?" for close in difflib.get_close_matches(name, NAMES, n=1))
        print(f"Unknown benchmark {arguments[0]!r}.{hint} `python -m benchmarks` lists all names.", file=sys.stderr)
        return 2
    sys.argv[1:] = arguments[1:]
    runpy.run_module(f"benchmarks.{name.replace('-', '_')}", run_name="__main__", alter_sys=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
