"""The time that scripts earn, their throttling, their log and their replay. Only commands advance the clocks."""

import random
from collections import Counter
from itertools import count
from types import SimpleNamespace

import pytest

from kvstore.execution.errors import WRITE_TOO_LARGE
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.lua import runner
from kvstore.lua.engine import ScriptResult, sha1hex
from kvstore.lua.node_supervisor import QUICK_LINES_MAX, SHARED_BATCH_S, NodeSupervisor
from kvstore.lua.supervisor import ReplayedSupervisor
from kvstore.lua.throttle import FLOOR_S, HISTORIES_MAX, VARIANTS_MAX
from messages.kvstore.call import Call, Transaction
from protocol.resp.replies import TooLargeError
from server.monitoring.scripts import describe_script
from tests.kvstore.single_leader import call
from tests.sizes import sized

DONE = ":1\r\n"
HUGE = 10**6


class Node:
    """A store whose engine is a model: a script's arguments are its commands, their duration, and its limit."""

    def __init__(self, monkeypatch, *, extends: bool = True) -> None:
        self.now = self.busy_s = 0.0
        self.commands, self.cpu_share = 0, 1.0
        self.command, self.reply = ("PING",), DONE
        self.log, self.trail = [], []
        clocks = SimpleNamespace(monotonic=lambda: self.now, process_time=lambda: self.busy_s)
        monkeypatch.setattr(runner, "time", clocks)
        monkeypatch.setattr(runner, "engine", lambda _, **__: self)
        self.supervisor = NodeSupervisor(
            5000,
            extends=extends,
            clock=clocks.monotonic,
            report=lambda run: self.log.append(describe_script(run)),
            address_of=lambda _, connection: "10.0.0.1:99" if connection == 1 else None,
            record=lambda *record: self.trail.append(record[2]),
        )
        self.batch = batch_with(self.supervisor)

    def compile(self, *_) -> None:
        pass

    def run(self, _digest, _keys, arguments, *, seconds_max, time_left, execute_command, **_) -> ScriptResult:
        ends, each_s, limit = self.busy_s + seconds_max, float(arguments[1]), arguments[2]
        for done in range(int(arguments[0])):
            self.commands += 1
            execute_command(2, self.command)
            self.busy_s += each_s
            self.now += each_s / self.cpu_share
            if (time_left() if time_left else ends - self.busy_s) <= 0:
                return ScriptResult(None, "time", 0)
            if done == 200 and limit == "memory":
                return ScriptResult(None, "memory", 0)
            if done == 200 and limit == "size":
                raise TooLargeError(WRITE_TOO_LARGE)
        return ScriptResult(self.reply, None, 0)

    def send(self, request: Call, client: int = 1, waited_s: float = 0, *, has_left: bool = False) -> str:
        caller = SimpleNamespace(at=self.now - waited_s, origin=("0002", client), is_abandoned=has_left)
        return self.batch.execute(request, caller=caller)


def batch_with(supervisor) -> BatchExecutor:
    return BatchExecutor(Keyspace(), index=1, now_ms=1, scripts=runner.ScriptRunner(5000, supervisor))


def logging_to(log, clock) -> NodeSupervisor:
    def report(run) -> None:
        log.append(describe_script(run))

    return NodeSupervisor(5000, extends=False, clock=clock, report=report, address_of=lambda *_: None)


def move(jobs: int, each_s: float = 0.01, *, key: str = "queue", limit: str = "time", stamp: int = 0) -> Call:
    return call("EVAL", "move", "1", key, str(jobs), str(each_s), limit, str(10**9 + stamp))


@pytest.fixture
def node(monkeypatch) -> Node:
    return Node(monkeypatch)


def test_script_with_many_commands_finishes_and_is_logged(node) -> None:
    assert node.send(move(2000)) == DONE
    assert node.log == [
        f"Script {sha1hex('move')} on key queue, of user default at 10.0.0.1:99, kept other clients waiting for 20.0 s."
    ]


def test_script_with_few_commands_earns_nothing(node) -> None:
    assert "exceeded its time limit" in node.send(move(10, 0.501), client=7)
    assert "at connection 7 of node 0002, exceeded its time limit" in node.log[0]


def test_explicit_limit_is_not_extended(monkeypatch) -> None:
    assert "at most 5000 ms per request;" in Node(monkeypatch, extends=False).send(move(510))


@pytest.mark.parametrize(
    ("waited_s", "cpu_share", "elapsed_s"), [(0, 1, 25), (0, 0.5, 25), (12, 1, 13), (40, 1, 5), (0, 0.125, 40)]
)
def test_extension_ends_25_s_after_arrival_but_never_shortens_the_limit(node, waited_s, cpu_share, elapsed_s) -> None:
    node.cpu_share = cpu_share
    assert "exceeded its time limit" in node.send(move(HUGE), waited_s=waited_s)
    assert node.now == pytest.approx(elapsed_s, abs=0.1)


@pytest.mark.parametrize(("records", "elapsed_s"), [(10_000, 24), (60_000, 20)])
def test_extension_leaves_time_to_commit_many_changes(node, records: int, elapsed_s: float) -> None:
    node.send(call("SADD", "set", *map(str, range(records))))
    node.send(move(HUGE))
    assert node.now == pytest.approx(elapsed_s, abs=0.1)


def test_scripts_of_a_transaction_share_the_extension_and_only_the_stopped_one_is_blamed(node) -> None:
    calls = move(1500, key="a"), move(1, key="b"), move(1500, key="c"), move(1, key="d")
    reply = node.send(Call(db=0, protocol=2, arguments=("EXEC",), transaction=Transaction(watched=(), calls=calls)))
    assert [line[0] for line in reply.splitlines()] == list("*::--")
    assert ["key c" in line for line in node.log if "aborted" in line] == [True]


@pytest.mark.parametrize("seed", range(sized(45)))
def test_retry_loops_take_a_fifth_of_the_time_while_other_calls_finish(node, seed: int) -> None:
    """The first two calls for each queue are not counted: until they have failed, nothing is known to repeat."""
    rng, sent = random.Random(seed), Counter()
    limit, queues, has_stamps = ("time", "memory", "size")[seed % 3], rng.choice((1, 2, 6)), rng.random() < 0.5
    pause_s, failed_s, replies = rng.choice((0.5, 2)), 0.0, set()
    for stamp in count():
        key, client, before = f"queue{rng.randrange(queues)}", rng.randrange(3), node.now
        replies.add(node.send(move(HUGE, key=key, limit=limit, stamp=stamp * has_stamps), client))
        sent[key] += 1
        failed_s += node.now - before if sent[key] > 2 else 0
        node.now += pause_s
        if stamp % 20 == 0:
            assert node.send(move(10, key=key, limit=limit, stamp=stamp * has_stamps), client) == DONE
            assert node.send(move(300, key="healthy"), client) == DONE
            assert node.send(call("EVAL", "rescue", "1", key, "3", "1", "time"), client) == DONE
        if node.now > 3000:
            break
    assert failed_s <= node.now / 5
    assert any(f"exceeded its {limit} limit, so it is throttled" in each for each in replies)
    assert f"({limit} limit)" in node.supervisor.throttle.repeated(node.now)[0]


def test_aborts_on_many_keys_leave_other_keys_the_whole_limit_and_few_are_remembered(node) -> None:
    for queue in range(HISTORIES_MAX + 5):
        node.send(move(HUGE, key=f"queue{queue}", limit="memory"))
        assert node.send(move(20, 0.05, key=f"healthy{queue}")) == DONE
    assert len(node.supervisor.throttle._histories) == HISTORIES_MAX


def test_few_variants_of_a_call_are_remembered(node) -> None:
    for digits in range(6, 60):
        node.send(move(10**digits))
    assert max(len(each.refilled_at) for each in node.supervisor.throttle._histories.values()) == VARIANTS_MAX + 1


def test_first_retry_with_other_arguments_gets_the_whole_limit(node) -> None:
    assert ["throttled" in node.send(move(4000)) for _ in range(4)] == [False, False, True, True]
    assert node.send(move(2000)) == DONE


def test_client_that_halves_its_work_succeeds_without_a_pause(node) -> None:
    assert any(node.send(move(HUGE >> halvings)) == DONE for halvings in range(18))


def test_throttling_and_its_report_end_although_the_client_never_stops(node) -> None:
    node.send(move(HUGE))
    assert not node.supervisor.throttle.repeated(node.now)
    node.send(move(HUGE, stamp=1))
    while node.send(move(1000)) != DONE:
        node.now += 0.2
        assert node.now < 400
    assert not node.supervisor.throttle.repeated(node.now + 60)


@pytest.mark.parametrize("speed", [0.25, 100])
def test_replay_at_another_speed_has_the_same_replies_commands_and_records(node, speed: float) -> None:
    work = (5, 1500, *range(HUGE, HUGE + 20), 5)
    results = [(node.send(move(jobs)), node.commands) for jobs in work]
    again, node.commands = [], 0
    node.batch = batch_with(ReplayedSupervisor(node.trail, lambda *record: again.append(record[2])))
    assert [(node.send(move(jobs, 0.01 / speed)), node.commands) for jobs in work] == results
    assert again == node.trail


def test_script_that_keeps_outlasting_its_client_is_throttled(node) -> None:
    for _ in range(2):
        assert node.send(move(2, 2)) == DONE
        node.supervisor.note_withdrawal()
    assert "throttled" in node.send(move(2, 2))


def throttle(node, request: Call) -> None:
    """Send a failing request until its calls have only the floor."""
    assert any(f"had {FLOOR_S * 1000:.0f} ms" in node.send(request) for _ in range(60))


def test_small_call_like_the_failing_ones_is_tried_and_succeeds(node) -> None:
    throttle(node, call("EVAL", "move", "1", "queue", str(HUGE), "0.001", "time"))
    for _ in range(100):
        assert "throttled" in node.send(call("EVAL", "move", "1", "queue", str(HUGE), "0.001", "time"))
        assert node.send(call("EVAL", "move", "1", "queue", "0000001", "0.001", "time")) == DONE


@pytest.mark.parametrize("step", [0, 1], ids=["same", "varying"])
def test_loop_whose_first_command_is_slow_takes_a_fifth_of_the_time(node, step: int) -> None:
    node.send(call("RPUSH", "jobs", *map(str, range(12_000))))
    node.command, ends = ("LRANGE", "jobs", "0", "20000"), count(20_000, step)
    for _ in range(2):
        node.send(move(10, 1))
    began, busy_s = node.now, node.busy_s
    while node.now < began + 300:
        node.command = "LRANGE", "jobs", "0", str(next(ends))
        node.send(move(10, 1))
        node.now += 0.5
    assert node.busy_s - busy_s <= (node.now - began) / 5


@pytest.mark.parametrize(("slow", "other", "is_tried"), [("17", "18", True), ("1800000000", "1800000001.5", False)])
def test_command_stays_slow_with_another_timestamp_but_not_with_another_id(node, slow, other, is_tried) -> None:
    node.send(call("ZADD", "orders", *(word for at in range(12_000) for word in (slow, str(at)))))
    node.command = "ZRANGEBYSCORE", "orders", slow, slow
    for _ in range(8):
        assert node.send(move(10, 1)) != DONE
    node.command, busy_s = ("ZRANGEBYSCORE", "orders", other, other), node.busy_s
    assert "this call had 2 ms" in node.send(move(10, 1))
    assert (node.busy_s > busy_s) == is_tried


def test_quick_script_that_is_discarded_is_logged_but_neither_throttled_nor_reported(node) -> None:
    node.command, node.reply = ("INCR", "taken"), "$3\r\njob\r\n"
    assert all("nothing was changed" in node.send(move(1), has_left=True) for _ in range(30))
    assert len(node.log) == QUICK_LINES_MAX
    assert "ran for a client that has timed out, and was aborted" in node.log[0]
    assert (node.supervisor.throttle.repeated(node.now), node.batch.changes[1:]) == ((), ())


@pytest.mark.parametrize("seconds", [0.5, 4])
def test_copies_whose_clients_had_left_before_they_began_throttle_no_waiting_client(node, seconds) -> None:
    node.command, node.reply = ("INCR", "taken"), "$3\r\njob\r\n"
    for _ in range(2):
        node.send(move(1, seconds), has_left=True)
    assert (node.supervisor.throttle.repeated(node.now), node.send(move(1, seconds))) == ((), node.reply)


@pytest.mark.parametrize("seconds", [1.2, 3, 4])
def test_script_is_throttled_if_its_clients_keep_leaving_while_it_runs(node, seconds) -> None:
    """Each worker's call would otherwise wait for the others' calls, begin too late, and be discarded, for ever."""
    node.command, node.reply = ("INCR", "taken"), "$3\r\njob\r\n"
    for worker in range(2):
        caller = SimpleNamespace(at=node.now + seconds - 5.1, origin=("0002", worker), is_abandoned=False)
        assert node.batch.execute(move(1, seconds), caller=caller) == node.reply
        caller.is_abandoned = True
        node.supervisor.note_withdrawal()
        node.batch = batch_with(node.supervisor)
    (status,) = node.supervisor.throttle.repeated(node.now)
    for text in status, node.log[-1]:
        assert "outlasted its client's timeout" in text
        assert "raise the client's timeout, such as socket_timeout" in text
    assert "outlasted its client's timeout, so it is throttled" in node.send(move(1, seconds), client=3)


def test_discarded_copies_of_many_departed_clients_take_little_time(node) -> None:
    node.command, node.reply = ("INCR", "taken"), "$3\r\njob\r\n"
    for client in range(100):
        node.send(move(500, 0.001, stamp=client), client, has_left=True)
    assert node.now < 3
    assert (node.supervisor.throttle.repeated(node.now), node.send(move(500, 0.001))) == ((), node.reply)


@pytest.mark.parametrize("jobs", [200, 1500])
def test_slow_calls_of_departed_clients_do_not_pile_up(node, jobs) -> None:
    """They differ in a timestamp, so the leader cannot drop them as copies."""
    replies = [node.send(move(jobs, 0.001, stamp=client), client, has_left=True) for client in range(100)]
    assert replies[:2] == [DONE, DONE]
    assert node.now < 2 * jobs * 0.001 + 2
    assert (node.supervisor.throttle.repeated(node.now), node.send(move(jobs, 0.001))) == ((), DONE)


def test_transaction_of_a_departed_client_does_not_commit_without_its_throttled_script(node) -> None:
    transaction = Transaction(watched=(), calls=(move(500, 0.001), call("INCR", "sent")))
    request = Call(db=0, protocol=2, arguments=("EXEC",), transaction=transaction)
    replies = [node.send(request, client, has_left=True) for client in range(5)]
    assert [reply[0] for reply in replies] == list("**---")
    assert node.send(call("GET", "sent")) == "$1\r\n2\r\n"


@pytest.mark.parametrize("failing", [move(500, 0.0001, limit="memory"), call("EVALSHA", "0" * 40, "0")])
@pytest.mark.parametrize("has_left", [True, False])
def test_transaction_with_a_failed_script_commits_only_if_its_client_gets_the_error(node, failing, has_left) -> None:
    transaction = Transaction(watched=(), calls=(call("INCR", "sent"), failing))
    node.send(Call(db=0, protocol=2, arguments=("EXEC",), transaction=transaction), has_left=has_left)
    assert node.send(call("EXISTS", "sent")) == (":0\r\n" if has_left else ":1\r\n")


def test_quick_calls_of_departed_clients_all_execute(node) -> None:
    assert {node.send(move(50, 0.001), client, has_left=True) for client in range(100)} == {DONE}


def test_script_is_postponed_untried_as_long_as_its_previous_call_was_slow(node) -> None:
    def wasted_s(request: Call) -> float | None:
        node.batch, began = batch_with(node.supervisor), node.now
        node.send(call("RPUSH", "jobs", "a"))
        node.send(call("RPOP", "jobs"))
        if node.send(request):
            return None
        seconds, node.batch = node.now - began, batch_with(node.supervisor)
        assert node.send(request) == DONE
        return round(seconds, 1)

    requests = move(70), move(70), move(1, key="other"), move(1), move(1)
    assert [wasted_s(each) for each in requests] == [SHARED_BATCH_S, 0, None, 0, None]


def test_postponed_script_is_no_abort_and_replays(node) -> None:
    def play() -> tuple[str, bool]:
        node.send(call("RPUSH", "jobs", "a", "b"))
        node.send(call("RPOP", "jobs"))
        return node.send(move(100)), node.batch.is_postponed

    assert (play(), node.log) == (("", True), [])
    assert node.now == pytest.approx(SHARED_BATCH_S, abs=0.02)
    node.batch = batch_with(ReplayedSupervisor(node.trail, lambda *_: None))
    assert play() == ("", True)


OWN_ERRORS = ["exceeded its size limit", "reply is too large", "'maxmemory'", "stack overflow", "too many results"]


@pytest.mark.parametrize(
    ("script", "limit"),
    [
        *((f"return redis.error_reply([[QUOTA {text}]])", None) for text in OWN_ERRORS),
        ("coroutine.wrap(function() error('quota: not enough memory') end)()", None),
        ("return unpack(nil)", None),
        ("pcall(unpack, {}, 1, 9000) return 1", None),
        ("return unpack({}, 1, 7999)", "size"),
        ("return unpack({}, 1, 9000)", "size"),
        ("return string.byte(string.rep('x', 9000), 1, -1)", "size"),
        ("local function deep() return 1 + deep() end return deep()", "size"),
        ("local function deep() return (string.gsub('x', 'x', deep)) end return deep()", "size"),
        ("return redis.call('set', string.rep('k', 1e5), 1)", "size"),
        ("return redis.pcall('setrange', 'k', 1e9, 1)", "size"),
        ("return string.rep('x', 1e8)", "memory"),
    ],
)
def test_slow_failure_is_an_abort_only_at_a_limit_whatever_its_text(script: str, limit: str | None) -> None:
    log, clock = [], count(step=0.2).__next__
    supervisor = logging_to(log, clock)
    for _ in range(2):
        batch_with(supervisor).execute(call("EVAL", script, "1", "secret"))
    assert supervisor.throttle.repeated(clock()) == ((f"{sha1hex(script)} ({limit} limit)",) if limit else ())
    assert ["on key secret" in line for line in log] == [True, True] * bool(limit)


def test_slow_failure_at_maxmemory_is_an_abort() -> None:
    log, clock, keyspace = [], count(step=0.2).__next__, Keyspace()
    supervisor = logging_to(log, clock)
    batch = BatchExecutor(keyspace, index=1, now_ms=1, memory_max=-1, scripts=runner.ScriptRunner(5000, supervisor))
    assert batch.execute(call("EVAL", "return redis.call('set', 'k', 1)", "0")).startswith("-OOM")
    assert "exceeded its memory limit" in log[0]
