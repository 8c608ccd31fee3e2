"""A client that times out during a long script loses no job. A real gateway talks to a real leader's state."""

import gc
import shlex

import pytest
from msgspec.structs import replace

from kvstore.execution.context import ExecutionContext
from kvstore.lua.runner import ScriptRunner
from kvstore.lua.supervisor import Allowance, Supervisor
from kvstore.store.scheduler import AcceptedRequest, Scheduler
from kvstore.store.turns import RETRY_PACE_S, Turns
from messages.entry import Entry
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.gateway import Disconnected, NodeBusy, Traffic
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.gateway.single_gateway import Follower
from tests.kvstore.single_leader import NOW_MS, Leader, call

PUSH = "EVAL \"return redis.call('rpush', 'jobs', 'job')\" 0"
TAKE = "EVAL \"return {string.rep(redis.call('rpop', 'jobs'), 400000)}\" 0"
POPS = ["RPOP jobs", "brpop jobs 0", "LMOVE jobs mine LEFT LEFT", "BLMOVE jobs mine LEFT LEFT 1", TAKE]


class EveryScriptIsLong(Supervisor):
    withdrawals = 0

    def end(self, *_, **__) -> bool:
        return True

    def note_withdrawal(self) -> None:
        self.withdrawals += 1


class Nodes(Follower):
    """The leader is busy, and its mailbox fills, except during `run`."""

    def __init__(self, supervisor=None, limit_ms=None) -> None:
        super().__init__({}, is_running=False)
        self.supervisor = supervisor or EveryScriptIsLong()
        self.leader = Leader(scripts=ScriptRunner(limit_ms, self.supervisor))
        self.paused, self.unread, self.mailbox = {}, [], []
        self.connections.set_paused = self.paused.__setitem__
        self.find_leader()
        for client in 1, 2:
            self.ask("DBSIZE", client)

    def deliver(self) -> None:
        self.collect()
        while self.mailbox:
            forward, at = self.mailbox.pop(0)
            self.leader.led.accept([forward], at, NOW_MS)

    def collect(self) -> None:
        self.mailbox += [(forward, self.now) for forward in self.wire.take()]

    def run(self, seconds: float = 1) -> None:
        for _ in range(round(seconds * 10)):
            self.deliver()
            self.leader.led.resume(self.now, NOW_MS)
            self.leader.led.tick(self.now, NOW_MS)
            self.leader.commit()
            for replies in self.leader.led.sender.own_gateway.take():
                self.gateway.on_receive(replies)
            self.read_sockets()
            self.stall(0.1)

    def stall(self, seconds: float) -> None:
        self.collect()
        self.gateway.on_receive(NodeBusy(at=self.now + seconds))
        self.wait(seconds)

    def begin(self, script: str) -> None:
        self.send(script)
        self.deliver()

    def leave(self, client: int, *, half_closed: bool = True) -> None:
        self.unread.append(Disconnected(connection=client, half_closed=half_closed))
        self.connections.sent[client] = b""
        self.read_sockets()

    def read_sockets(self) -> None:
        if self.unread and not self.paused.get(self.unread[0].connection):
            self.gateway.on_receive(Traffic(events=(self.unread.pop(),), at=self.now))

    def ask(self, line: str, client: int = 9) -> list[str]:
        self.run()
        self.send(line, client=client)
        self.run()
        assert not self.leader.led._waiting.busy
        return self.replies(client)


@pytest.mark.parametrize("half_closed", [True, False])
@pytest.mark.parametrize("client", [2, 3], ids=["connected", "new"])
@pytest.mark.parametrize("line", POPS)
def test_pop_behind_a_long_script_is_not_executed_after_its_client_has_timed_out(line, client, half_closed) -> None:
    nodes = Nodes()
    nodes.begin(PUSH)
    nodes.send(line, client=client)
    nodes.stall(5)
    nodes.leave(client, half_closed=half_closed)
    assert nodes.ask("LLEN jobs") == ["1"]
    assert not nodes.gateway._pending.count


@pytest.mark.parametrize("client", [2, 3], ids=["connected", "new"])
@pytest.mark.parametrize(
    ("line", "waited_s", "jobs"),
    [("RPOP jobs", 0, "0"), ("RPUSH jobs a", 5, "2"), (PUSH, 2, "2"), ("CLIENT REPLY OFF\r\nRPOP jobs", 5, "0")],
)
def test_client_that_needs_no_reply_has_its_write_executed(line, waited_s, jobs, client) -> None:
    nodes = Nodes()
    nodes.begin(PUSH)
    nodes.send(line, client=client)
    nodes.stall(waited_s)
    nodes.leave(client)
    assert nodes.ask("LLEN jobs") == [jobs]


def test_pop_executes_if_its_client_closed_at_once_but_the_gateway_reads_that_late() -> None:
    nodes = Nodes()
    nodes.begin(PUSH)
    nodes.send("CLIENT LIST", "RPOP jobs", client=3)
    nodes.leave(3)
    nodes.stall(5)
    assert nodes.ask("LLEN jobs") == ["0"]


def test_job_of_a_long_script_goes_to_the_blocked_client_that_has_stayed() -> None:
    nodes = Nodes()
    for client in 2, 3:
        nodes.ask("BRPOPLPUSH jobs mine 0", client)
    nodes.begin(PUSH)
    nodes.send("RPOP jobs")
    nodes.stall(2)
    nodes.leave(2)
    nodes.run()
    assert nodes.replies(3) == ["job"]


@pytest.mark.parametrize("script_s", [4.7, 4.9, 9])
@pytest.mark.parametrize("stays", [True, False])
@pytest.mark.parametrize("line", [TAKE, f"MULTI\r\nSET marker 1\r\n{TAKE}\r\nEXEC"], ids=["alone", "transaction"])
def test_late_script_that_returns_its_jobs_commits_only_for_a_client_that_stays(line, stays, script_s) -> None:
    nodes = Nodes()
    nodes.ask("RPUSH jobs job")
    nodes.begin(line)
    nodes.leader.led.tick(nodes.now, NOW_MS)  # the timer has fired during the script
    nodes.stall(script_s)
    nodes.run(5 - script_s)
    if not stays:
        nodes.leave(1)
    assert nodes.ask("LLEN jobs") == [str(int(not stays))]
    assert nodes.ask("EXISTS marker") == [str(int(stays and "MULTI" in line))]
    assert (b"jobjob" in nodes.connections.sent[1], nodes.supervisor.withdrawals) == (stays, not stays)


@pytest.mark.parametrize(("copies", "is_sent"), [(400_000, True), (2_000_000, False)])
def test_late_script_waits_for_the_timeout_only_if_its_reply_could_miss_it(copies, is_sent) -> None:
    nodes = Nodes()
    nodes.ask("RPUSH jobs job")
    nodes.begin(TAKE.replace("400000", str(copies)))
    nodes.stall(4.4)
    nodes.run(0.6)
    nodes.leave(1)
    assert (nodes.ask("LLEN jobs"), nodes.supervisor.withdrawals) == ([str(int(not is_sent))], not is_sent)


@pytest.mark.parametrize("half_closed", [True, False])
@pytest.mark.parametrize("move", ["RPOPLPUSH jobs mine", "EVAL \"redis.call('copy', 'jobs', 'mine')\" 0"])
def test_request_is_not_withdrawn_from_the_middle_of_a_pipeline(move, half_closed) -> None:
    nodes = Nodes()
    nodes.begin(PUSH)
    nodes.send(move, "DEL jobs", client=2)
    nodes.stall(5)
    nodes.leave(2, half_closed=half_closed)
    assert nodes.ask("EXISTS jobs mine") == ["1"]


@pytest.mark.parametrize("place", ["running", "waiting", "behind a login"])
@pytest.mark.parametrize(
    ("reply", "commits"),
    [
        *((each, True) for each in ("nil", "7", "'OK'", "''", "{ok='DONE'}", "{0, 1, -1}", "{{}, false}")),
        *((each, False) for each in ("'job'", "{0, {'7'}}", "{1, 17}", "'OK!'")),
    ],
)
def test_script_of_a_departed_client_commits_unless_its_reply_carries_data(reply, commits, place) -> None:
    nodes, client = Nodes(), 3 if place == "behind a login" else 2
    if place != "running":
        nodes.begin(PUSH)
    nodes.send(f"EVAL \"for _ = 1, 20 do redis.call('incr', 'moved') end return {reply}\" 0", client=client)
    if place == "running":
        nodes.deliver()
    nodes.stall(5)
    nodes.leave(client)
    assert nodes.ask("GET moved") == ["20" if commits else "None"]
    assert not nodes.gateway._pending.count


@pytest.mark.parametrize("taker", ["RPOP jobs", TAKE])
@pytest.mark.parametrize("is_running", [False, True])
def test_session_request_executes_only_up_to_its_withdrawn_taker(taker, is_running) -> None:
    nodes = Nodes()
    nodes.ask("RPUSH jobs job")
    nodes.ask("SET lock mine")
    nodes.leader.led.usable = VersionEnabled(version=NEWEST)
    (session,) = nodes.ask("SESSION OPEN", 2)
    if not (is_running and taker == TAKE):
        nodes.begin("EVAL \"return redis.call('incr', 'other')\" 0")
    release = "EVAL \"return redis.call('del', KEYS[1])\" 1 lock"
    commands = [release, taker.replace('" 0', '" 1 jobs'), "SET done 1"]
    words = " ".join(f"{len(shlex.split(each))} {each}" for each in commands)
    nodes.send(f"SESSION RUN {session} 1 {words}", client=2)
    if is_running:
        nodes.deliver()
    nodes.stall(5)
    nodes.supervisor.end = lambda *_, **__: False
    nodes.leave(2)
    assert (nodes.ask("EXISTS lock"), nodes.ask("LLEN jobs"), nodes.ask("EXISTS done")) == (["0"], ["1"], ["0"])


COUNT = "EVAL \"return redis.call('incr', KEYS[1])\" 1"


@pytest.mark.parametrize(
    ("events", "runs"),
    [
        ("a2 -2 a3 -3 a4", 1),
        ("a2 -2 a3 -3 a4 -4", 1),
        ("a2 a3 -3 a4 -4", 2),
        ("a2 a3 a4", 3),
        ("a2 a3 a4 -2 -3 -4", 3),
        ("a2 a3 -2 -3 a4", 2),
        ("a2 -2 a3 a4", 2),
        ("a2 -2 b3 -3 b4", 1),
    ],
)
@pytest.mark.parametrize("first", [2, 5], ids=["connected", "new"])
def test_call_that_arrives_after_a_departure_replaces_one_identical_script(events, runs, first) -> None:
    """`a2` is a script on the key `a` from client 2, and `-2` is that client's timeout."""
    nodes = Nodes()
    for client in 3, 4:
        nodes.ask("DBSIZE", client)
    nodes.begin(PUSH)
    nodes.send("DBSIZE", client=8)  # the logins of the new clients are confirmed together, after this one
    for key, client in events.split():
        if key == "-":
            nodes.leave(int(client) - 2 + first)
        else:
            nodes.send(f"{COUNT} {key}", client=int(client) - 2 + first)
            nodes.stall(4)
    assert nodes.ask("GET a") == [str(runs)]
    assert not nodes.gateway._pending.count
    assert not nodes.leader.led._waiting.departed


@pytest.mark.parametrize("resends", [1, 2, 4])
def test_script_that_is_resent_on_new_connections_executes_once(resends) -> None:
    nodes = Nodes()
    nodes.begin(PUSH)
    nodes.send("DBSIZE", client=8)  # like the HELLO of the first new connection, it starts a confirmation
    for client in range(2, 2 + resends):
        nodes.send(f"{COUNT} a", client=client)
        nodes.stall(5)
        nodes.leave(client)
    nodes.send(f"{COUNT} a", client=2 + resends)
    assert (nodes.ask("GET a"), nodes.replies(2 + resends)) == (["1"], ["1"])


@pytest.mark.parametrize("clients", [(2, 3), (3, 4, 5)], ids=["one is connected", "all are new"])
def test_identical_calls_that_wait_for_their_logins_are_no_resends_of_later_departures(clients) -> None:
    nodes = Nodes()
    nodes.begin(PUSH)
    for client in clients:
        nodes.send(f"{COUNT} a", client=client)
    nodes.stall(5)
    for client in clients:
        nodes.leave(client)
    assert nodes.ask("GET a") == [str(len(clients))]


def test_leader_pauses_for_logins_only_after_a_stall() -> None:
    turns = Turns(lambda _: None)
    assert turns.pause_for_logins(0, 0)  # the store learns only later that the stall has lasted 10 s
    assert [turns.end_pause(at, None) for at in (10, 10.1, 10.25)] == [False, False, True]
    assert [turns.pause_for_logins(at, 0) for at in (10.25, 11, 11.9, 12.9)] == [False, False, False, True]


@pytest.mark.parametrize("difference", [{"db": 1}, {"user": "ann"}, {"session": ("1", 1)}])
def test_same_words_in_another_database_or_of_another_user_or_session_are_no_copy(difference) -> None:
    waiting, release = Scheduler(), call("EVAL", "return 1", "0")
    for number, each in enumerate([release, replace(release, **difference)]):
        asked = ForwardedRequest(connection=number, call=each)
        waiting.add(request := AcceptedRequest(gateway=None, number=number, forwarded=asked, client=("", number), at=0))
        waiting.abandon(request, 0)
    assert not waiting.drop_if_resent(waiting.arrivals.popleft())


def test_search_for_copies_looks_at_each_waiting_call_only_a_few_times() -> None:
    class Word(str):
        __slots__ = ()
        looks = 0

        def __hash__(self) -> int:
            Word.looks += 1
            return super().__hash__()

        def __eq__(self, other) -> bool:
            Word.looks += 1
            return super().__eq__(other)

    waiting, count = Scheduler(), 10_000
    for number in range(count):
        asked = ForwardedRequest(connection=number, call=call("EVAL", "return 1", "1", Word(number % (count // 2))))
        waiting.add(request := AcceptedRequest(gateway=None, number=number, forwarded=asked, client=("", number), at=0))
        waiting.abandon(request, 0)
    copies = [waiting.drop_if_resent(waiting.arrivals.popleft()) for _ in range(count)]
    assert copies == [True] * (count // 2) + [False] * (count // 2)
    assert Word.looks < 5 * count


@pytest.mark.parametrize("taker", ["RPOP jobs", TAKE])
@pytest.mark.parametrize("before", [[], [f"{COUNT} beats"]], ids=["first", "second"])
def test_session_stores_no_error_for_a_client_that_has_only_lost_its_connection(before, taker) -> None:
    nodes = Nodes()
    nodes.leader.led.usable = VersionEnabled(version=NEWEST)
    (session,) = nodes.ask("SESSION OPEN", 2)
    nodes.begin(PUSH)
    words = " ".join(f"{len(shlex.split(each))} {each}" for each in [*before, taker, f"{COUNT} later"])
    nodes.send(f"SESSION RUN {session} 1 {words}", client=2)
    nodes.stall(5)
    nodes.supervisor.end = lambda *_, **__: False
    nodes.leave(2)
    nodes.run()
    nodes.send(f"SESSION RESULT {session} 1", client=3)
    nodes.run()
    assert nodes.connections.sent[3] == (b"*1\r\n:1\r\n" if before else b"*0\r\n")
    assert (nodes.ask("LLEN jobs"), nodes.ask("EXISTS later")) == (["1"], ["0"])


class Postponing(EveryScriptIsLong):
    def begin(self, call, _left_s) -> Allowance:
        return Allowance(steps_max=5000, postpones=True) if call.follows_pops else Allowance()


def test_long_script_after_a_pop_starts_again_in_the_next_batch() -> None:
    nodes = Nodes(Postponing())
    nodes.ask("RPUSH jobs job")
    nodes.send("RPOP jobs")
    nodes.send("EVAL \"local runs = redis.call('incr', 'runs') for _ = 1, 1e5 do end return runs\" 0", client=2)
    nodes.leader.led.accept(nodes.wire.take(), nodes.now, NOW_MS)
    nodes.run()
    assert [[each.answer for each in entry.batch.answers] for entry in nodes.leader.entries[-2:]] == [
        ["$3\r\njob\r\n"],
        [":1\r\n"],
    ]


def test_postponed_script_goes_first_in_the_next_turn_of_the_backlogs() -> None:
    nodes = Nodes(Postponing())
    nodes.ask("RPUSH jobs a b", 3)
    nodes.send("RPOP jobs")
    nodes.send("EVAL \"for _ = 1, 1e5 do end return redis.call('llen', 'jobs')\" 0", "SET more 1", client=2)
    nodes.send("RPOP jobs", client=3)
    led = nodes.leader.led
    led._turns.pause(nodes.now, 0)
    nodes.deliver()
    led._waiting.defer(set(led._waiting.busy))
    nodes.run(2)
    assert nodes.replies(2) == ["1", "OK"]


def test_held_script_takes_effect_once_if_a_membership_change_takes_its_index() -> None:
    nodes = Nodes()
    nodes.ask("RPUSH jobs job job")
    nodes.begin(TAKE)
    records = nodes.leader.records
    records.apply(Entry(term=1))
    nodes.leader.led.overtaken(records.last_applied)
    nodes.leader.led.applied(records.last_applied)
    assert nodes.ask("LLEN jobs") == ["1"]


def test_long_script_leaves_no_reference_cycle_because_a_node_may_never_collect_it() -> None:
    def contexts() -> int:
        return sum(isinstance(each, ExecutionContext) for each in gc.get_objects())

    nodes = Nodes(EveryScriptIsLong())
    gc.collect()
    gc.disable()
    try:
        nodes.ask('EVAL "return 1" 0', 2)
        before = contexts()
        for _ in range(3):
            nodes.ask('EVAL "return 1" 0', 2)
        assert contexts() == before
    finally:
        gc.enable()


class Throttling(EveryScriptIsLong):
    def begin(self, *_) -> Allowance:
        return Allowance(steps_max=1000, error="ERR throttled")


@pytest.mark.parametrize("name", ["EVAL", "EVAL_RO"])
def test_error_of_a_script_that_is_out_of_time_is_paced_but_other_replies_are_not(name) -> None:
    nodes = Nodes(Throttling())
    nodes.send("SET a 1", client=2)
    nodes.send(f'{name} "while true do end" 0')
    led, began = nodes.leader.led, nodes.now
    led.accept(nodes.wire.take(), began, NOW_MS)
    nodes.leader.commit()
    for delay_s, expected in (RETRY_PACE_S / 2, "+OK\r\n"), (RETRY_PACE_S, "-ERR throttled\r\n"):
        led.sender.send_paced(began + delay_s)
        assert [text for each in led.sender.own_gateway.take() for _, text in each.answers] == [expected]


ENDLESS = '3 EVAL "while true do end" 0'


@pytest.mark.parametrize(
    ("requests", "is_paced"),
    [
        ([ENDLESS], False),
        ([ENDLESS, ENDLESS], True),
        ([ENDLESS, f"3 SET a 1 {ENDLESS}"], False),
        ([f"3 SET a 1 {ENDLESS}", ENDLESS], False),
        ([ENDLESS, "3 SET a 1", ENDLESS], False),
    ],
)
def test_session_is_paced_only_if_it_sends_nothing_else_because_a_proxy_may_share_it(requests, is_paced) -> None:
    nodes = Nodes(Throttling())
    led = nodes.leader.led
    led.usable = VersionEnabled(version=NEWEST)
    (session,) = nodes.ask("SESSION OPEN", 2)
    for number, request in enumerate(requests[:-1], 1):
        nodes.ask(f"SESSION RUN {session} {number} {request}", 2)
    nodes.send(f"SESSION RUN {session} {len(requests)} {requests[-1]}", client=2)
    nodes.deliver()
    nodes.leader.commit()
    at_once = [text for each in led.sender.own_gateway.take() for _, text in each.answers]
    led.sender.send_paced(nodes.now + RETRY_PACE_S)
    later = [text for each in led.sender.own_gateway.take() for _, text in each.answers]
    (reply,) = later if is_paced else at_once
    assert reply.endswith("-ERR throttled\r\n")


POP = "redis.call('lpop', 'ids')"
TAKE_FIRST = "local id = redis.call('lindex', 'ids', 0) redis.call('ltrim', 'ids', 1, -1) "


@pytest.mark.parametrize(
    ("stored", "script", "commits"),
    [
        ("42", f"return tonumber({POP})", False),
        ("1", f"return tonumber({POP})", False),
        ("1", f"return {{tonumber({POP})}}", False),
        ("job", f"return redis.status_reply({POP})", False),
        ("42", f"{TAKE_FIRST}return tonumber(id)", False),
        ("42", f"{TAKE_FIRST}return redis.call('incrby', 'count', 7)", True),
        ("42", f"{POP} return redis.status_reply('DONE')", True),
        ("1", "if redis.call('lindex', 'ids', 0) == '1' then return redis.call('del', 'ids') end", True),
    ],
)
def test_number_or_status_is_data_if_the_script_of_a_departed_client_has_read_it(stored, script, commits) -> None:
    nodes = Nodes()
    nodes.ask(f"RPUSH ids {stored}")
    nodes.begin(PUSH)
    nodes.send(f'EVAL "{script}" 0', client=2)
    nodes.stall(5)
    nodes.leave(2)
    assert nodes.ask("LLEN ids") == [str(int(not commits))]


def test_long_transaction_after_a_pop_does_not_fail_its_watch_of_a_key_that_it_creates() -> None:
    nodes = Nodes(Postponing())
    nodes.ask("RPUSH jobs job")
    nodes.ask("WATCH new", 2)
    nodes.send("RPOP jobs")
    nodes.send("MULTI", "SET new 1", 'EVAL "for _ = 1, 1e5 do end" 0', "EXEC", client=2)
    nodes.leader.led.accept(nodes.wire.take(), nodes.now, NOW_MS)
    assert nodes.ask("GET new") == ["1"]


@pytest.mark.parametrize(("limit_ms", "copies", "is_held"), [(500, 1, False), (500, 400_000, True), (1000, 1, True)])
def test_small_reply_is_not_held_if_the_time_limit_allows_no_long_script(limit_ms, copies, is_held) -> None:
    nodes = Nodes(limit_ms=limit_ms)
    nodes.supervisor.begin = lambda *_: Allowance(seconds_max=3600)
    nodes.ask("RPUSH jobs job")
    nodes.begin(f"EVAL \"return string.rep(redis.call('rpop', 'jobs'), {copies})\" 0")
    assert (nodes.leader.led._slot.hold is not None) == is_held
