"""CPU time of `cjson` and `cmsgpack` in scripts, for BullMQ's arguments and for large inputs, compared with Redis.

Each case is a script that repeats one call. It runs in this process's script engine, with the limits of a node, and in
`redis-server` if that is installed. All times are CPU times, and the medians of interleaved rounds.
"""

import shutil
import time
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

import msgspec
import redis

from kvstore.lua.engine import Engine, sha1hex
from kvstore.lua.runner import TIME_LIMIT_MS
from tests.harness.programs import redis_server
from tests.harness.runner import Parser, print_table

JOB_ARGUMENTS: Final = ["bull:jobs:", "", "send-email", 1_767_225_600_000.0, None, None, None, None, None]
JOB_OPTIONS: Final = {
    "attempts": 3,
    "backoff": {"type": "exponential", "delay": 1000},
    "removeOnComplete": {"count": 1000, "age": 3600},
    "removeOnFail": False,
    "token": "0f8fad5b-d9cb-469f-a165-70867728950e:17",
    "lockDuration": 30_000,
}
INPUTS: Final = {
    "job arguments": (JOB_ARGUMENTS, 2000),
    "job options": (JOB_OPTIONS, 1000),
    "5,000 records": ([{"id": n, "name": f"user {n}", "score": n / 7, "tags": ["a", "b"]} for n in range(5000)], 1),
    "100,000 integers": (list(range(100_000)), 1),
    "1 MB of text": (("A line of about fifty characters, with a break.\n" * 20_000), 1),
}
"""The value of each case, and the number of calls per script."""

FUNCTIONS: Final = ("cmsgpack.unpack", "cmsgpack.pack", "cjson.decode", "cjson.encode")


class Case(NamedTuple):
    """A script that makes `ARGV[3]` calls, its first two arguments, and the number of calls to measure."""

    script: str
    arguments: tuple[bytes, bytes]
    calls: int

    @property
    def is_large(self) -> bool:
        """True if the script gets the full memory limit, and so the frequent checks of the time limit."""
        return self.calls == 1


Runner = Callable[[Case, int], float]
"""A function that runs a case with a number of calls, and returns the CPU seconds."""


def case_of(function: str, value: object, calls: int) -> Case:
    """Return the case that calls `function` on `value`, or on its encoding."""
    given = {"cmsgpack.unpack": "ARGV[2]", "cjson.decode": "ARGV[1]"}.get(function, "cmsgpack.unpack(ARGV[2])")
    script = f"local given, call = {given}, {function} for _ = 1, ARGV[3] do call(given) end"
    return Case(script, (msgspec.json.encode(value), msgspec.msgpack.encode(value)), calls)


def own_runner() -> Runner:
    """Return a runner with the script engine."""
    engine = Engine("7.2.4")

    def run(case: Case, calls: int) -> float:
        digest, arguments = sha1hex(case.script), (*(each.decode("latin-1") for each in case.arguments), str(calls))
        engine.compile(digest, case.script)
        attempt = partial(engine.run, digest, (), arguments, execute_command=lambda *_: "", protocol=2, seed=1)
        began = time.process_time()
        result = attempt(full_memory=case.is_large, seconds_max=TIME_LIMIT_MS / 1000)
        if result.reply != "$-1\r\n":
            raise RuntimeError(f"{case.script} failed: {result}")
        return time.process_time() - began

    return run


@contextmanager
def redis_runner(directory: Path) -> Iterator[Runner]:
    """Start `redis-server`, and yield a runner that uses it."""
    with redis_server(directory) as port, redis.Redis(port=port) as client:

        def used_s() -> float:
            cpu = client.info("cpu")
            return float(cpu["used_cpu_sys"] + cpu["used_cpu_user"])

        def run(case: Case, calls: int) -> float:
            began = used_s()
            client.eval(case.script, 0, *case.arguments, calls)
            return used_s() - began

        yield run


def call_us(run: Runner, case: Case) -> float:
    """Return the CPU microseconds per call: the difference between scripts with one call more than `case` and one."""
    return (run(case, case.calls + 1) - run(case, 1)) / case.calls * 1e6


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 5, "rounds per case")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    with ExitStack() as stack:
        runners = {"typed-raft": own_runner()}
        if shutil.which("redis-server"):
            runners["Redis"] = stack.enter_context(redis_runner(directory))
        rows = [("input", "function", *(f"{name} (us)" for name in runners))]
        for name, (value, calls) in INPUTS.items():
            for function in FUNCTIONS:
                case = case_of(function, value, calls)
                times = [[call_us(runner, case) for runner in runners.values()] for _ in range(options.rounds)]
                rows.append((name, function, *(f"{median(each):,.1f}" for each in zip(*times, strict=True))))
    print_table(*rows)
    return ()
