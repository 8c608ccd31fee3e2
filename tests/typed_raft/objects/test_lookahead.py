"""Calls that start together in a real worker have the same replies and log entries as calls that run one by one."""

import json
import os
import signal
from contextlib import closing, nullcontext
from itertools import count
from random import Random
from unittest.mock import patch

import pytest
from msgspec import UNSET, structs

from kvstore.commands.sessions import lifecycle
from kvstore.execution.errors import CommandError
from kvstore.executor import BatchExecutor
from kvstore.keyspace.records import SESSION
from kvstore.keyspace.session_table import SessionRecord
from kvstore.request_clock import ReplayedClock, RequestClock
from messages.kvstore.call import Transaction
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from protocol.objects import MethodHost, RecordingHost, ReplayedHost
from server.monitoring.methods import MonitoredHost
from server.monitoring.suspension import SuspendingHost
from tests.kvstore.single_leader import NOW_MS, Leader, call
from tests.typed_raft.objects.in_process import InProcessHost
from tests.typed_raft.objects.keyed import Keyed
from tests.typed_raft.objects.waiting import has_ended, wait_until
from typed_raft.objects.worker.host import WorkerHost
from util.work import WORK

pytestmark = pytest.mark.processes

COUNT = "self.count += 1; result = self.count"
RUNS = "sys.runs = result = getattr(sys, 'runs', 0) + 1"
LONG_REPLY = "self.count += 50; result = 'z' * 2000"
STATEMENTS = (
    COUNT,
    "result = self.count, self.texts.get(KEY)",
    "self.texts[KEY] = result = self.texts.get(KEY, '') + 'x'",
    "self.texts[KEY] = self.texts.get(KEY, '')[:9] + 'y' * 3000",
    "result = self.texts.pop(KEY, None)",
    "result = len(self.texts), sorted(self.texts.items())",
    "self.texts.clear()",
    "self.texts.clear(); self.texts[KEY] = 'new'",
    "self.ranks[self.count % 3] = self.count; result = list(self.ranks.items())",
    "self.count += 1; self.texts[KEY] = 'lost'; raise ValueError(self.count)",
    "self.count += 1; self.texts[KEY] = 'lost'; self.texts['k' * 8_400_000] = 'refused'",
    "result = 'z' * 20_000",
    "self.delete_object()",
)


class Worker(WorkerHost):
    """A worker whose methods count as 200 µs, so that batches end at the same call on any machine."""

    time_scale = 1
    longest_run = 0

    def start(self, calls, peek, /):
        started = super().start(calls, peek)
        self.longest_run = max(self.longest_run, len(started))
        return started

    def call(self, call, read, used_us, /):
        return structs.replace(super().call(call, read, used_us * self.time_scale), elapsed_us=200)

    def close(self):
        self._close()


def start_worker(limit_ms=60_000):
    worker = Worker(Keyed.__module__, limit_ms, lambda _: None)
    worker.node = "0001"
    return closing(worker)


@pytest.fixture(scope="module")
def worker():
    with start_worker() as running:
        yield running


@pytest.fixture(autouse=True)
def patient(monkeypatch):
    """Wait for a replacement worker however slow the machine is."""
    monkeypatch.setattr("typed_raft.objects.worker.host._RELOAD_WAIT_S", 60)


def leader_with(host: MethodHost, **options) -> Leader:
    sessions = ((f"{SESSION}{name}", SessionRecord(NOW_MS, 0, "default").encode()) for name in "abc")
    leader = Leader(*sessions, objects=host, **options)
    leader.led.usable = VersionEnabled(version=NEWEST)
    leader.ask(call("ACL", "SETUSER", "reader", "on", "nopass", "+ocall", "~object:Keyed:other"))
    return leader


def do(code, key="a", name="main", command="OCALL"):
    method = "run" if command == "OCALL" else "peek"
    return call(command, f"object:Keyed:{name}", method, json.dumps([key, code]))


def pipeline(*calls, session=None):
    request = structs.replace(call("EXEC"), transaction=Transaction(watched=(), calls=calls, is_pipeline=True))
    return request if session is None else structs.replace(request, session=session)


def results(replies):
    """Return the integer or the error of each call, also inside pipelines."""
    lines = "".join(replies).split("\r\n")
    return [each if each[0] == "-" else json.loads(each) for each in lines if each and each[0] not in "*$"]


def generate_command(random):
    key, name = random.choice("ab"), random.choice(("main", "main", "other"))
    if random.random() < 0.88:
        return do(random.choice(STATEMENTS), key, name, "OCALL" if random.random() < 0.9 else "OCALL_RO")
    plain, texts = f"object:Keyed:{name}", f"object:Keyed:{name}/texts"
    return random.choice((
        call("HSET", texts, key, '"direct"'),
        call("HSET", plain, "count", "70"),
        call("DEL", texts),
        call("SET", texts, "no hash", "PX", "15"),
        call("PEXPIRE", random.choice((plain, texts)), "15"),
        call("HPEXPIRE", texts, "15", "FIELDS", "1", key),
        call("OCALL", "no object", "run"),
        call("OCALL", plain, "missing"),
        call("FLUSHDB"),
        structs.replace(do(COUNT, key, name), db=1),
    ))  # fmt: skip


def generate_request(random, number):
    commands = [generate_command(random) for _ in range(random.randint(2, 12))]
    return random.choice((
        *commands,
        structs.replace(commands[0], user="reader"),
        structs.replace(do(LONG_REPLY), session=(random.choice("abc"), number)),
        pipeline(*commands),
        pipeline(*commands, session=(random.choice("abcd"), number)),
        structs.replace(call("EXEC"), transaction=Transaction(watched=(), calls=tuple(commands))),
    ))  # fmt: skip


def refusing_indexes():
    """Return a context in which the store refuses writes to `ranks`, after the method has made them."""
    return patch("kvstore.commands.scripting.objects._write_index", side_effect=CommandError("ERR no SortedMap"))


def play(host, seed):
    """Return the replies to generated requests, the log, and the work."""
    random, leader, units, replies = Random(seed), leader_with(host), WORK.units, []
    for number in range(1, 13):
        with refusing_indexes() if seed % 3 == 0 else nullcontext():
            replies += leader.ask(*(generate_request(random, number) for _ in range(random.randint(1, 20))))
        leader.now_ms += 10
    return replies, leader.entries, WORK.units - units


def written(log):
    """Leave out the deletions: reading ahead may find an expired key that the method does not read."""
    return [{name: content for name, content in entry.batch.changes if content is not None} for entry in log]


@pytest.mark.parametrize("seed", range(12))
def test_generated_requests_give_the_same_replies_and_log_as_single_calls_and_their_replay(worker, monkeypatch, seed):
    if seed % 2:  # sessions roll back the writes that have long replies
        monkeypatch.setattr(lifecycle, "REPLIES_BYTES_MAX", 0)
    worker.longest_run, recorded = 0, []
    replies, log, work = play(RecordingHost(worker, lambda *record: recorded.append(record[2])), seed)
    assert worker.longest_run > 1
    single_replies, single_log, _ = play(InProcessHost(Keyed), seed)
    assert (replies, written(log)) == (single_replies, written(single_log))
    assert (replies, log, work) == play(ReplayedHost("0001", recorded, lambda *_: None), seed)


def test_each_method_runs_once(worker):
    first, *others = results(leader_with(worker).ask(*(do(f"self.count += 1; {RUNS}") for _ in range(1000))))
    assert others == [*range(first + 1, first + 1000)]


def test_calls_that_start_together_get_ascending_times_which_a_replay_repeats(worker):
    stamp = do("self.count += 1; result = round(self.cluster_time.timestamp() * 1e6)")
    requests = *[stamp] * 40, call("SET", "key", "value", "PX", "1"), *[stamp] * 40, call("PEXPIRETIME", "key")
    looks, readings, methods, worker.longest_run = count(NOW_MS * 1000, 100), [], [], 0
    clock = RequestClock(lambda: next(looks) / 1e6, lambda *record: readings.append(record[2]))
    leader = leader_with(RecordingHost(worker, lambda *record: methods.append(record[2])), clock=clock)
    replies = leader.ask(*requests)
    times = results(replies[:40] + replies[41:81])
    assert worker.longest_run > 1
    of_methods = readings[:40] + readings[41:]  # the other one is that of the relative TTL
    assert times == sorted(set(times)) == [each.unix_us for each in of_methods]
    assert replies[-1] == ":-2\r\n"
    again = leader_with(ReplayedHost("0001", methods, lambda *_: None), clock=ReplayedClock(readings, lambda *_: None))
    assert (again.ask(*requests), again.entries) == (replies, leader.entries)


WRITE = do(f"self.count += 1; {RUNS}")
BY_READER = structs.replace(WRITE, user="reader")


@pytest.mark.parametrize(
    ("allowed", "refused"),
    [
        (WRITE, pipeline(WRITE, session=("unknown", 1))),
        (pipeline(WRITE, session=("a", 1)), pipeline(WRITE, session=("a", 1))),
        (WRITE, BY_READER),
        (structs.replace(do(RUNS, name="other"), user="reader"), BY_READER),
    ],
)
def test_method_of_a_refused_call_does_not_run(worker, allowed, refused):
    leader = leader_with(worker)
    ran, error = results(leader.ask(allowed, refused))
    assert error.startswith(("-NOPERM", "-NOSESSION"))
    assert results(leader.ask(do(RUNS))) == [ran + 1]


def test_call_does_not_see_the_writes_that_the_store_has_refused(worker):
    leader = leader_with(worker)
    leader.ask(do(COUNT))
    with refusing_indexes():
        refused, counted = results(leader.ask(do("self.count = 50; self.ranks[1] = 1"), do(COUNT)))
    assert ("SortedMap" in refused, counted) == (True, 2)


def test_call_does_not_see_the_writes_that_a_session_has_rolled_back(worker, monkeypatch):
    monkeypatch.setattr(lifecycle, "REPLIES_BYTES_MAX", 0)
    leader = leader_with(worker)
    leader.ask(do(COUNT))
    refused, counted = results(leader.ask(pipeline(do(LONG_REPLY), session=("a", 1)), do(COUNT)))
    assert (refused[0], counted) == ("-", 2)


def test_call_does_not_get_the_result_of_one_that_a_session_has_left_out(worker, monkeypatch):
    monkeypatch.setattr("kvstore.commands.sessions.run.REPLY_CHARACTERS", 1)
    request = pipeline(do("result = 1"), do("result = 2"), session=("a", 1))
    assert results(leader_with(worker).ask(request, do("result = 3"))) == [1, 3]


@pytest.mark.parametrize("expiry", ["PEXPIRE {} 15", "HPEXPIRE {} 15 FIELDS 1 a"])
def test_reading_ahead_deletes_no_expired_data_that_a_replay_would_keep(worker, expiry):
    def log_of(host):
        leader = leader_with(host)
        leader.ask(do("self.texts[KEY] = self.texts['b'] = 'x'"))
        leader.ask(do("result = self.texts[KEY]", command="OCALL_RO"))
        leader.ask(call(*expiry.format("object:Keyed:main/texts").split()))
        leader.now_ms += 20
        leader.ask(*(do("result = 1", command="OCALL_RO") for _ in range(2)))
        return leader.entries

    recorded = []
    log = log_of(RecordingHost(worker, lambda *record: recorded.append(record[2])))
    assert log == log_of(ReplayedHost("0001", recorded, lambda *_: None))


def test_call_sees_what_was_written_between_it_and_the_call_before(worker):
    leader = leader_with(worker)
    leader.ask(do(COUNT))
    batch = BatchExecutor(leader.records.keyspace, index=9, now_ms=NOW_MS, objects=worker)
    request = pipeline(do(COUNT), do(COUNT), session=("a", 1))
    batch.look_ahead(lambda: iter([request]))
    reply = batch.execute(request, lambda: batch.execute(call("HSET", "object:Keyed:main", "count", "70")))
    assert results([reply]) == [2, 71]


@pytest.mark.parametrize("session", [None, ("a", 1)])
@pytest.mark.parametrize(
    ("fault", "text"),
    [("raise ValueError", "RAISED"), ("os.kill(os.getpid(), 9)", "crashed its process"), ("os._exit(7)", "code 7")],
)
def test_fault_among_started_calls_fails_only_its_own_call(fault, text, session):
    with start_worker() as worker:
        leader = leader_with(MonitoredHost(SuspendingHost(worker, "0001", lambda _: None), lambda _: None))
        calls = do(COUNT), do(COUNT), do(f"self.count = 50; {fault}"), do(COUNT), do(COUNT)
        *before, failed, third, fourth = results(leader.ask(pipeline(*calls, session=session)))
        assert (before, third, fourth, worker.longest_run) == ([1, 2], 3, 4, 5)
        assert text in failed


def test_method_that_hangs_among_started_calls_fails_once_and_is_then_suspended():
    with start_worker(limit_ms=2000) as worker:
        leader = leader_with(SuspendingHost(worker, "0001", lambda _: None))
        look = do("result = 1", command="OCALL_RO")
        first, hung, second, refused, third = results(leader.ask(look, do("while True: pass"), look, do(COUNT), look))
        assert (first, second, third) == (1, 1, 1)
        assert worker.longest_run > 1
        assert "exceeded the time limit" in hung
        assert "SUSPENDED" in refused


@pytest.mark.parametrize("amounts", [(1, 10), (1, 10, 100)])
@pytest.mark.parametrize("user", [UNSET, "reader"])
def test_started_calls_beyond_the_time_limit_of_their_request_change_nothing(amounts, user):
    with start_worker() as worker:
        worker.time_scale, leader = 1_000_000, leader_with(worker)
        calls = (do(f"self.count += {amount}; result = self.count", name="other") for amount in amounts)
        following = structs.replace(do(COUNT, name="other"), user=user)  # that of another user is not started
        leader.ask(do(COUNT, name="other"))
        first, *late, last = results(leader.ask(pipeline(*calls), following))
        assert (first, last) == (2, 3)
        assert ["exceeded the time limit" in each for each in late] == [True] * (len(amounts) - 1)


def test_calls_succeed_after_the_idle_worker_was_killed():
    with start_worker() as worker:
        leader = leader_with(worker)
        os.kill(pid := results(leader.ask(do("result = os.getpid()")))[0], signal.SIGKILL)
        wait_until(lambda: has_ended(pid))
        assert results(leader.ask(do(COUNT), do(COUNT))) == [1, 2]
