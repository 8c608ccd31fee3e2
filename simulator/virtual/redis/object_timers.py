"""Replicated objects that set timers and call each other, with their clients and the checks of those timers.

The methods run in the simulator's process, in place of the worker. Each object keeps the state of its jobs in its own
fields, so a method sees whether it should be running.
"""

import json
from itertools import count
from random import Random
from typing import Final

import msgspec

from protocol import timers
from protocol.objects import PLAIN_FIELDS, RAISED, MethodCall, MethodHost, MethodResult, Read, Reader, Sent, Write
from simulator.virtual.redis.logins import Exchange, Logins
from simulator.virtual.world.world import World

RUNS_ONCE: Final = "a timer runs once and not before its time, and the calls of one object keep their order"

_OBJECTS: Final = tuple(f"object:Jobs:{name}" for name in "abc")
_DELAYS_MS: Final = (0, 1, 50, 400, 2000)
_FAILURES: Final = (0, 0, 0, 1, 2)
"""The number of attempts of a job that raise an exception."""
_DONE: Final = "done"
_CANCELLED: Final = "cancelled"


class ObjectTimers(MethodHost):
    """Calls a method `rate` times a second while the scenario lasts, and runs the methods for all nodes.

    The field `job N` has the ID of that job's timer until the job ends. The fields `to KEY` and `from KEY` count the
    calls that an object has sent and received.
    """

    def __init__(self, world: World, connections: Logins, rate: float, rng: Random) -> None:
        self._world: Final = world
        self._connections: Final = connections
        self._rate: Final = rate
        self._rng: Final = rng
        self._jobs: Final[list[tuple[str, int]]] = []
        self._ids: Final = count()
        self._until: Final = world.run.config.start_wait + world.run.config.lifetime
        world.at(world.run.config.start_wait, self._ask, None)

    # --- the clients -------------------------------------------------------------------------------------------

    def _ask(self, _: None) -> None:
        world, rng = self._world, self._rng
        if world.now >= self._until:
            return
        world.at(world.now + rng.expovariate(self._rate), self._ask, None)
        key, kind = rng.choice(_OBJECTS), rng.random()
        if kind < 0.3:
            self._connections.run(_ocall(key, "send", rng.randrange(len(_OBJECTS)), rng.randint(1, 3)))
        elif kind < 0.45 and self._jobs:
            key, job = rng.choice(self._jobs[-4:])
            self._connections.run(_ocall(key, "cancel", job))
        else:
            self._jobs.append((key, job := len(self._jobs)))
            self._connections.run(_ocall(key, "schedule", job, rng.choice(_DELAYS_MS), rng.choice(_FAILURES)))

    def missing(self) -> str | None:
        """Describe a committed timer or call that has not run yet; return None if all have."""
        records = self._world.monitor.records
        assert records is not None
        fields = {key: held.members if (held := records.under(key)) else {} for key in _OBJECTS}
        for key, own in fields.items():
            for name, value in own.items():
                kind, what = name.split()
                if kind == "job" and value not in {_DONE, _CANCELLED}:
                    return f"the timer of job {what} of {key} has not run"
                if kind == "to" and fields[what].get(f"from {key}") != value:
                    return f"{what} has not run all calls of {key}"
        return None

    # --- the methods -------------------------------------------------------------------------------------------

    def call(self, call: MethodCall, read: Reader, _used_us: int, /) -> MethodResult:
        """Run a method of the class `Jobs`, whose arguments are integers."""

        def get(name: str) -> str:
            return read(Read(PLAIN_FIELDS, (name,))).entries.get(name) or ""

        first, *rest = json.loads(call.arguments)
        match call.method:
            case "schedule":
                delay_ms, failures = rest
                timer, record = self._new_timer(call, "run", [first, call.now_ms + delay_ms, failures], delay_ms)
                timer += "" if delay_ms else timers.NO_DELAY_SUFFIX
                return _result(f"job {first}", timer, *timers.schedule(timer, record, str(record.due_ms)))
            case "cancel":
                if (timer := get(f"job {first}")) in {"", _DONE, _CANCELLED}:
                    return MethodResult(reply="null")
                return _result(f"job {first}", _CANCELLED, *timers.remove(timer))
            case "run":
                return self._run(call, f"job {first}", get(f"job {first}"), *rest)
            case "send":
                return self._send(call, _OBJECTS[first], int(get(f"to {_OBJECTS[first]}") or 0), *rest)
            case _:
                name, (number,) = f"from {_OBJECTS[first]}", rest
                if number != int(latest := get(name) or "0") + 1:
                    self._report(f"{call.key} runs call {number} {name} after call {latest}")
                return _result(name, str(number))

    def _run(self, call: MethodCall, job: str, state: str, due_ms: int, failures: int) -> MethodResult:
        early_ms = due_ms + 1000 * (2 ** (call.attempt - 1) - 1) - call.now_ms
        if state in {"", _DONE, _CANCELLED}:
            self._report(f"{job} of {call.key} runs, although it is {state or 'unknown'}")
        elif early_ms > 0:
            self._report(f"attempt {call.attempt} of {job} of {call.key} runs {early_ms} ms early")
        if call.attempt <= failures:
            return MethodResult(reply=f"{RAISED} a simulated exception", is_error=True)
        self._world.disturbances.counts["timers run"] += 1
        return _result(job, _DONE)

    def _send(self, call: MethodCall, receiver: str, before: int, more: int) -> MethodResult:
        numbers = range(before + 1, before + more + 1)
        new = (self._new_timer(call, "receive", [_OBJECTS.index(call.key), number], 0) for number in numbers)
        result = _result(f"to {receiver}", str(before + more))
        result.sent = tuple(Sent(receiver, timer, msgspec.json.encode(record).decode()) for timer, record in new)
        return result

    def _new_timer(
        self, call: MethodCall, method: str, arguments: list[int], delay_ms: int
    ) -> tuple[str, timers.TimerRecord]:
        encoded = msgspec.Raw(msgspec.json.encode(arguments))
        record = timers.TimerRecord(method=method, arguments=encoded, due_ms=call.now_ms + delay_ms)
        return f"{timers.id_prefix(call.now_ms)}{next(self._ids):013x}-simulated", record

    def _report(self, sentence: str) -> None:
        self._world.monitor.report(RUNS_ONCE, sentence, "answers")


def _ocall(key: str, method: str, *arguments: int) -> Exchange:
    yield f"OCALL {key} {method} {msgspec.json.encode(arguments).decode()}"


def _result(name: str, value: str, *writes: Write) -> MethodResult:
    return MethodResult(reply="null", writes=(Write(PLAIN_FIELDS, {name: value}), *writes))
