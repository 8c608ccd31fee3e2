"""The workload of clients that time out, and its checks: the rules in `kvstore.execution.withdrawal`."""

import math
import re
from collections.abc import Iterator, Sequence
from functools import partial
from random import Random
from typing import Final

import hiredis

from messages.kvstore.forwarding import WITHDRAWN
from simulator.virtual.redis.client import ClientEnvironment
from simulator.virtual.redis.timeouts.clients import DirectClient, ImpatientClient, ProxyClient, VirtualProxy
from simulator.virtual.redis.timeouts.supervisor import TIME_LIMIT_S
from simulator.virtual.redis.timeouts.tasks import PATIENT_S, Kind, Task, random_tasks
from simulator.virtual.redis.workloads.random_commands import Command
from simulator.virtual.world.world import World

JOB_KEPT: Final = "each job is delivered or still stored (docs/commands.md)"
RELEASED: Final = "a script without data in its reply executes although its client has left (docs/commands.md)"
ONCE: Final = "no script executes twice, and none that failed has an effect"
REPLACED: Final = "a script that is sent again after its client has left executes only once"
UNHARMED: Final = "a client that waits gets the result of its request, whatever other clients do"

_POLL_S: Final = 0.05
_SET_UP_S: Final = 0.5
_SETTLE_S: Final = 2.0
_POP_WAIT_S: Final = 0.95
_SCRIPT_WAIT_S: Final = 3.55
"""Seconds that a request must have waited at its node, so that its client counts as timed out."""
_BEFORE_COMMIT_S: Final = 0.65
_AFTER_COMMIT_S: Final = 0.1
"""The times around a commit in which a timeout can lose a job. Before it, a script may run until it is postponed."""
_ARRIVAL_S: Final = {True: 0.1, False: 1.3}
"""By `Task.is_connected`, the seconds in which a resend reaches the leader. It waits for logins only after a stall."""
_BREAKS_FROM: Final = 58
"""Number of clients from which a scenario also breaks the proxy's connections."""
_TAKERS: Final = frozenset({Kind.POP, Kind.FETCH, Kind.MOVE})
_KEY: Final = re.compile(rb"\r\ntask:(\d+):\r\n")
_PUT_BACK: Final = re.compile(rb"\n[LR]PUSH\r\n\$\d+\r\ntask:")
"""The proxy's own write that returns a job. It is not the task's request."""


class _Caller:
    """The client of one task. It leaves when it has all replies, or at its timeout."""

    def __init__(
        self, task: Task, commands: Sequence[Command], clients: ClientEnvironment, proxy: VirtualProxy, *, resets: bool
    ) -> None:
        self._task, self._commands, self._clients = task, commands, clients
        self._reader: Final = hiredis.Reader()
        self._client: Final[ImpatientClient] = (
            ProxyClient(proxy, self._on_data)
            if task.is_proxied
            else DirectClient(clients, self._on_data, task.place, resets=resets)
        )
        self.is_ready = not task.is_connected
        if task.is_connected:
            self._client.send([("DEL", "greeting")])  # a write, so that the proxy opens a session

    def send(self) -> None:
        task = self._task
        if task.left_at == math.inf:
            task.attempts += 1
            self._client.send(self._commands)
            self._clients.later(task.timeout_s, partial(self._time_out, task.attempts))

    def leave(self, *, has_timed_out: bool) -> None:
        task = self._task
        if task.left_at == math.inf:
            task.left_at, task.has_timed_out = self._clients.now, has_timed_out
            self._client.leave(has_timed_out=has_timed_out)

    def _time_out(self, attempt: int) -> None:
        if attempt == self._task.attempts:
            self.leave(has_timed_out=True)

    def _on_data(self, data: bytes) -> None:
        task = self._task
        self._reader.feed(data)
        while (reply := self._reader.gets()) is not False:
            if task.left_at < math.inf:
                task.has_unread_error |= isinstance(reply, hiredis.ReplyError) and str(reply) != WITHDRAWN
            elif not self.is_ready:
                self.is_ready = True
            elif task.retries:
                self._clients.later(0.0, self.send)
            else:
                task.replies.append(reply)
                if len(task.replies) == len(self._commands):
                    self._clients.later(0.0, partial(self.leave, has_timed_out=False))


class TimeoutWorkload:
    """Stores a job for each task, runs the tasks, and checks the committed data when all have ended."""

    def __init__(self, world: World, clients: ClientEnvironment, rng: Random) -> None:
        config = world.run.config
        assert config.redis is not None
        self._world: Final = world
        self._clients: Final = clients
        self._rng: Final = rng
        self._unit_s: Final = config.redis.work_ms / 1000
        breaks = range(3 if config.redis.timeouts >= _BREAKS_FROM else 0)
        self._breaks_s: Final = [rng.uniform(1, config.lifetime) for _ in breaks]
        self._has_faults: Final = bool(config.all_events or config.drops or breaks)
        """With faults, a job can be lost with its reply, and a request with its leader."""
        tasks = random_tasks(rng, config.redis.timeouts, config.start_wait + _SET_UP_S, config.lifetime)
        self._tasks: Final = {task.number: task for task in tasks}
        self._proxy: VirtualProxy
        self._stored: Final[set[Task]] = set()
        self._checked_index = 0
        self.is_running = True
        clients.later(config.start_wait, self._begin)

    def _begin(self) -> None:
        nodes = sorted(self._world.machines.nodes)
        self._proxy = VirtualProxy(self._clients, self._rng.sample(nodes, len(nodes)), self._note_run)
        for delay_s in self._breaks_s:
            self._clients.later(delay_s, self._proxy.break_connections)
        producer = DirectClient(self._clients, lambda _: None, resets=True)
        producer.send([("RPUSH", task.key, str(task.number)) for task in self._tasks.values()])
        self._clients.later(_SET_UP_S, partial(producer.leave, has_timed_out=False))
        for task in self._tasks.values():
            if task.copy_of and not task.is_connected:  # the logins of different nodes are confirmed in any order
                task.place = nodes[task.copy_of % len(nodes)]
            self._connect(task)
        self._poll()

    def _connect(self, task: Task) -> None:
        resets = task.is_connected and self._rng.random() < 0.5
        caller = _Caller(task, task.commands(self._unit_s), self._clients, self._proxy, resets=resets)

        def start() -> None:
            if task in self._stored and caller.is_ready:
                caller.send()
            else:
                caller.leave(has_timed_out=False)
                del self._tasks[task.number]

        self._clients.later(task.starts_at - self._clients.now, start)

    def _note_run(self, data: bytes) -> None:
        numbers = dict.fromkeys(_KEY.findall(_PUT_BACK.sub(b"", data)))
        tasks = [self._tasks[int(number)] for number in numbers]
        for task in tasks:
            task.run = self._clients.now, tasks

    def _poll(self) -> None:
        now, monitor = self._clients.now, self._world.monitor
        if monitor.committed_index != self._checked_index:
            self._checked_index = monitor.committed_index
            for task in self._tasks.values():
                if self._value(task.key) is not None:
                    self._stored.add(task)
                elif task in self._stored:
                    task.removed_at = min(task.removed_at, now)
        if now < max(self._world.works_until, *(task.left_at for task in self._tasks.values()), 0) + _SETTLE_S:
            self._clients.later(_POLL_S, self._poll)
            return
        self._proxy.stop()
        self.is_running = False
        for task in self._tasks.values():
            self._world.disturbances.counts["client timeouts"] += task.has_timed_out
            for rule, sentence in self._violations(task):
                monitor.report(rule, f"{_describe(task)}: {sentence}", "answers")

    def _value(self, key: str) -> str | None:
        records = self._world.monitor.records
        held = None if records is None else records.under(key)
        return None if held is None else held.text

    # --- checks ------------------------------------------------------------------------------------------------

    def _violations(self, task: Task) -> Iterator[tuple[str, str]]:
        is_removed, runs = task.removed_at < math.inf, int(self._value(f"{task.key}:runs") or 0)
        errors = [str(each) for each in task.replies if isinstance(each, hiredis.ReplyError)]
        if task.kind in {Kind.FETCH, Kind.RELEASE} and runs != is_removed:
            yield ONCE, f"it has run {runs} times, and its key is {'deleted' if is_removed else 'still there'}"
        has_failed = errors or task.has_unread_error  # as in Redis, a pipeline continues after an error
        has_continued = is_removed or self._value(f"{task.key}:done") is not None
        if task.kind is Kind.MOVE and has_continued and self._value(f"{task.key}:moved") is None and not has_failed:
            yield JOB_KEPT, "its pipeline continued, although the job was not moved"
        if task.kind is Kind.REPORT and has_continued and not runs:
            yield JOB_KEPT, "its transaction committed without its script"
        if WITHDRAWN in errors or (errors and not self._has_faults and task.work_s < TIME_LIMIT_S):
            yield UNHARMED, f"it got {errors[0]!r}"
        if task.replies and not errors and task.kind is not Kind.REPORT and not is_removed:
            yield UNHARMED, f"it got {task.replies}, but its key is still there"
        if task.has_timed_out and not self._has_faults:
            yield from self._violations_after_timeout(task)
        if task.kind is Kind.RESEND and not self._has_faults:
            yield from self._violations_of_copies(task, runs)

    def _violations_of_copies(self, task: Task, runs: int) -> Iterator[tuple[str, str]]:
        copies = [each for each in self._tasks.values() if each.copy_of == task.copy_of]
        began_at = self._world.first_scripts.get((task.key,), math.inf)
        departures = [each.left_at for each in copies if each.has_timed_out]
        resends = [each for each in copies if each.starts_at > min(departures, default=math.inf)]
        in_time = [each for each in resends if each.starts_at + _ARRIVAL_S[each.is_connected] < began_at]
        if runs < len(copies) - len(resends):
            yield RELEASED, f"only {runs} of {len(copies)} identical calls have run, with {len(resends)} resends"
        elif runs > len(copies) - min(len(in_time), len(departures)):
            yield REPLACED, f"{runs} of {len(copies)} identical calls have run, although {len(in_time)} were resends"

    def _violations_after_timeout(self, task: Task) -> Iterator[tuple[str, str]]:
        sent_at, together = task.run or (task.starts_at, [task])
        if task.timeout_s == PATIENT_S:
            yield UNHARMED, "it got no reply"
        elif task.kind is Kind.RELEASE and task.removed_at == math.inf:
            # The proxy sends nothing more for a client that has left, and a node stops a request at a long script, or
            # at a command that it withdraws.
            is_reached = not any(each.work_s or each.kind in _TAKERS for each in together[: together.index(task)])
            may_be_postponed = task.work_s and task is not together[0]
            # A node drops a request that it reads together with the reset of the proxy's connection.
            is_read = task.run and self._after_short_scripts(sent_at) + _AFTER_COMMIT_S < task.left_at
            if (is_read or not task.is_proxied) and is_reached and not may_be_postponed:
                yield RELEASED, "the lock is still held"
        elif task.kind in {Kind.POP, Kind.FETCH} and task.removed_at < math.inf:
            left_at = max(each.left_at for each in together)
            wait_s = _POP_WAIT_S if any(each.kind is Kind.POP for each in together) else _SCRIPT_WAIT_S
            is_cancelled = all(each.has_timed_out for each in together) and left_at >= sent_at + wait_s
            is_late = is_cancelled and task.removed_at > self._after_short_scripts(left_at) + _BEFORE_COMMIT_S
            if is_late or task.removed_at < task.left_at - _AFTER_COMMIT_S:
                yield JOB_KEPT, f"its job was deleted {task.removed_at - task.left_at:.2f} s after it had timed out"

    def _after_short_scripts(self, left_at: float) -> float:
        """Return the end of the short scripts of the batch during which a client has left, or else `left_at`.

        A batch is bounded by its work, which takes a hundred times as long here as on a real node.
        """
        return max([left_at, *(end for began, end in self._world.short_scripts if began < left_at + _AFTER_COMMIT_S)])


def _describe(task: Task) -> str:
    route = "through the proxy" if task.is_proxied else "directly" if task.is_connected else "on a new connection"
    times = f"{task.work_s:.1f} s of work and a timeout of {task.timeout_s} s"
    return f"{task.kind.name.lower()} of {task.key} with {times}, {route}"
