"""The time limit of a request's scripts, and their isolation after a leader was lost."""

import sys
import time
from pathlib import Path

import pytest

from kvstore.commands.scripting.scripts import CRASHED
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.lua.runner import ScriptRunner
from kvstore.lua.supervisor import Allowance, Supervisor
from messages.kvstore.call import Call, Transaction
from messages.wire import Forward
from tests.kvstore.commands.reference import request
from tests.kvstore.gateway.single_gateway import OneNode
from tests.kvstore.lua.stub_engine import run
from tests.kvstore.single_leader import call

ENDLESS = "redis.call('set', 'a', 1) while true do end"


def batch_of(runner: ScriptRunner) -> BatchExecutor:
    return BatchExecutor(Keyspace(), index=1, now_ms=1, scripts=runner)


def retry(*words: str) -> Call:
    return Call(db=0, protocol=2, arguments=words, is_retry=True)


@pytest.fixture
def runner():
    made = ScriptRunner(30_000)
    yield made
    made.release()


def test_script_time_limit_replaces_the_step_limit(runner) -> None:
    script = call("EVAL", "for _ = 1, 6e6 do end return 1", "0")
    assert batch_of(runner).execute(script) == ":1\r\n"
    assert "exceeded its step limit" in batch_of(ScriptRunner()).execute(script)


class Extending(Supervisor):
    def begin(self, *_) -> Allowance:
        return Allowance(extension_s=3600)


@pytest.mark.processes
@pytest.mark.parametrize("send", [call, retry])
def test_commands_earn_time_in_either_process_and_an_endless_loop_still_ends(request, monkeypatch, send) -> None:
    runner = ScriptRunner(200, Extending())
    request.addfinalizer(runner.release)
    batch = batch_of(runner)
    execute = batch._execute

    def expensive(command: Call, *options) -> str:
        ends = time.thread_time() + 0.3
        while command.arguments == ("get", "slow") and time.thread_time() < ends:
            pass
        return execute(command, *options)

    monkeypatch.setattr(batch, "_execute", expensive)
    script = "for _ = 1, ARGV[1] do redis.call('ping') end coroutine.wrap(redis.call)('get', 'slow') "
    assert batch.execute(send("EVAL", script + "return 1", "0", "100")) == ":1\r\n"
    assert "exceeded its time limit" in batch.execute(send("EVAL", script + "return 1", "0", "5"))
    assert "exceeded its time limit" in batch.execute(send("EVAL", script + ENDLESS, "0", "12"))


def test_memory_limit_holds_after_an_extension() -> None:
    script = "for _ = 1, 1e4 do end local t = {} for n = 1, 1e6 do t[n] = n end"
    assert run(script, seconds_max=-1, time_left=lambda: 3600).stopped == "memory"


def test_reply_takes_as_many_steps_as_in_earlier_trails() -> None:
    """The steps decide where a batch ends. The number is that of release 0.8.0."""
    script = "local t = {} for n = 1, 5000 do t[n] = ARGV[1] end return t"
    assert {run(script, "x" * size).steps for size in (1, 40)} == {202_000}


def test_the_scripts_of_a_transaction_share_the_time_limit_and_the_next_request_has_its_own() -> None:
    batch = batch_of(ScriptRunner(100))
    calls = (call("EVAL", ENDLESS, "0"), call("EVAL", "return 1", "0"), call("EXISTS", "a"))
    reply = batch.execute(Call(db=0, protocol=2, arguments=("EXEC",), transaction=Transaction(watched=(), calls=calls)))
    _, first, second, exists, _ = reply.split("\r\n")
    assert first == second
    assert "exceeded its time limit" in first
    assert "100 ms" in first
    assert exists == ":0"
    assert batch.execute(calls[1]) == ":1\r\n"


@pytest.mark.parametrize(
    ("data", "is_marked"),
    [
        (request("EVAL", "return 1", "0"), True),
        (request("evalsha_ro", "0" * 40, "0"), True),
        (request("SCRIPT", "LOAD", "return 1"), True),
        (request("MULTI") + request("GET", "a") + request("EVAL", "return 1", "0") + request("EXEC"), True),
        (request("FCALL", "f", "0"), True),
        (request("FUNCTION", "LOAD", "code"), True),
        (request("INCR", "a"), False),
    ],
)
def test_gateway_marks_a_script_that_it_resends_to_a_new_leader_for_isolated_execution(
    data: bytes, is_marked: bool
) -> None:
    node = OneNode()
    node.receive(data)
    node.lead(2)
    node.lead(3)
    marks = [asked.call.is_retry is True for forward in node.wire.only(Forward) for asked in forward.asked]
    assert marks == [False, is_marked, is_marked]


@pytest.mark.processes
@pytest.mark.parametrize(
    "script",
    [
        "redis.call('set', KEYS[1], ARGV[1]) return {redis.call('get', KEYS[1]), math.random(1e6)}",
        "redis.call('set', KEYS[1], ARGV[1]) return redis.call('incr', KEYS[1])",
        "return #string.rep('x', 3e6)",
        "return (",
    ],
)
def test_script_in_a_child_process_has_the_same_result(runner, script: str) -> None:
    words = ("EVAL", script, "1", "key", "".join(map(chr, range(256))) * 2000)
    here, there = batch_of(runner), batch_of(runner)
    assert there.execute(retry(*words)) == here.execute(call(*words))
    assert there.changes == here.changes


@pytest.mark.processes
def test_script_in_a_child_process_is_aborted_at_the_time_limit(request) -> None:
    runner = ScriptRunner(100)
    request.addfinalizer(runner.release)
    batch = batch_of(runner)
    assert "exceeded its time limit" in batch.execute(retry("EVAL", ENDLESS, "0"))
    assert batch.execute(call("EXISTS", "a")) == ":0\r\n"


@pytest.mark.processes
def test_a_script_whose_process_dies_changes_nothing_and_the_next_gets_a_new_process(runner, monkeypatch) -> None:
    batch = batch_of(runner)
    execute = batch._execute

    def dying(command: Call, *options) -> str:
        if command.arguments == ("get", "now"):
            runner._isolated._child[0].kill()
        return execute(command, *options)

    monkeypatch.setattr(batch, "_execute", dying)
    script = "redis.call('set', 'a', 1) redis.call('get', ARGV[1]) return redis.call('exists', 'a')"
    assert batch.execute(retry("EVAL", script, "0", "now")) == f"-{CRASHED}\r\n"
    assert not batch.changes
    assert batch.execute(retry("EVAL", script, "0", "never")) == ":1\r\n"


@pytest.mark.processes
@pytest.mark.skipif(sys.platform != "linux", reason="needs the OOM killer of Linux")
def test_child_process_is_killed_first_if_memory_runs_out_and_its_idle_death_fails_no_script(runner) -> None:
    batch = batch_of(runner)
    assert batch.execute(retry("EVAL", "return 1", "0")) == ":1\r\n"
    child = runner._isolated._child[0]
    assert Path(f"/proc/{child.pid}/oom_score_adj").read_text("ascii") == "1000\n"
    child.kill()
    child.wait()
    assert batch.execute(retry("EVAL", "return 2", "0")) == ":2\r\n"


@pytest.mark.processes
def test_time_without_cpu_does_not_count_towards_the_limit_of_a_script_in_a_child_process(request, monkeypatch) -> None:
    runner = ScriptRunner(500)
    request.addfinalizer(runner.release)
    batch = batch_of(runner)
    execute = batch._execute

    def descheduled(command: Call, *options) -> str:
        if command.arguments == ("get", "a"):
            time.sleep(0.6)  # stands for a machine that gives the node no CPU
        return execute(command, *options)

    monkeypatch.setattr(batch, "_execute", descheduled)
    assert batch.execute(retry("EVAL", "redis.call('get', 'a') return redis.call('incr', 'a')", "0")) == ":1\r\n"


@pytest.mark.processes
def test_cpu_time_of_commands_counts_towards_the_limit_of_a_script_in_a_child_process(request) -> None:
    runner = ScriptRunner(100)
    request.addfinalizer(runner.release)
    batch = batch_of(runner)
    batch.execute(call("SADD", "set", *map(str, range(20_000))))
    script = "for _ = 1, 500 do redis.call('sintercard', 2, 'set', 'set') end return 1"
    assert "exceeded its time limit" in batch.execute(retry("EVAL", script, "0"))
