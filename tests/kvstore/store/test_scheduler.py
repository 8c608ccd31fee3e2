"""Batches are bounded by work, and one client's pipeline does not starve the other clients."""

import hiredis
import pytest

from kvstore.executor import BATCH_WORK
from messages.kvstore.gateway import Received
from messages.leadership import Confirm
from protocol.objects import MethodHost, MethodResult
from tests.kvstore.scripted_client import ScriptedClient
from tests.kvstore.single_leader import Leader, call
from tests.kvstore.stage import Stage, followers
from util.work import BYTES_PER_UNIT

SLOW = "for at = 1, 1.2e6 do end"
EXPENSIVE = {
    "script": call("EVAL", SLOW, "0"),
    "writing script": call("EVAL", f"redis.call('incr', 'n') {SLOW}", "0"),
    "set read": call("SINTERCARD", "2", "set", "set"),
    "list search": call("LPOS", "list", "a", "RANK", str(BATCH_WORK)),
    "long reply": call("SRANDMEMBER", "one", str(-BATCH_WORK)),
}


@pytest.fixture(scope="module")
def filled() -> Leader:
    leader = Leader()
    members = [str(number) for number in range(BATCH_WORK // 2)]
    leader.ask(call("SADD", "set", *members), call("RPUSH", "list", *"a" * len(members)), call("SADD", "one", "a"))
    return leader


def served(leader: Leader, rounds: int = 1000) -> list[int]:
    """Commit and fire the timer until the leader is idle; return the numbers of the requests as they were answered."""
    for _ in range(rounds):
        leader.commit()
        leader.ring()
    return [number for message in leader.wire.take() for number, _ in message.answers]


@pytest.mark.parametrize("other", [call("GET", "a"), call("SET", "a", "1")], ids=["read", "write"])
@pytest.mark.parametrize("expensive", EXPENSIVE)
def test_client_waits_for_only_one_command_of_another_clients_pipeline(filled: Leader, expensive: str, other) -> None:
    filled.take(*[EXPENSIVE[expensive]] * 6)
    before = served(filled, rounds=2)
    filled.take(other, connection=2)
    order = before + served(filled)
    first = order[0]
    assert [number for number in order if number != first + 6] == list(range(first, first + 6))
    assert len(before) == 2
    assert order.index(first + 6) <= 3


class SlowMethods(MethodHost):
    """A host whose calls take five seconds each, and change nothing."""

    def __init__(self):
        self.calls = 0

    def call(self, _call, _read, _used_us, /):
        self.calls += 1
        return MethodResult(reply="null", elapsed_us=5_000_000)


@pytest.mark.parametrize("other", [call("GET", "a"), call("SET", "a", "1")], ids=["read", "write"])
@pytest.mark.parametrize("command", ["OCALL", "ocall_ro"])
@pytest.mark.parametrize("callers", [2, 4, 9])
def test_client_waits_for_only_one_slow_method_of_several_callers(callers, command, other) -> None:
    leader = Leader(objects=(host := SlowMethods()))
    for connection in range(callers):
        leader.take(call(command, "object:Report:main", f"method{connection}"), connection=connection)
    leader.take(other, connection=99)
    order = served(leader)
    assert order.index(callers + 1) == 1
    assert (sorted(order), host.calls) == (list(range(1, callers + 2)), callers)


def test_expensive_pipelines_of_two_clients_are_executed_alternately() -> None:
    leader = Leader()
    for connection in (1, 2, 3):
        leader.take(*[EXPENSIVE["writing script"]] * 4, connection=connection)
    clients = [(number - 1) // 4 for number in served(leader)]
    assert sorted(clients) == [0] * 4 + [1] * 4 + [2] * 4
    assert all(max(counts := [clients[:end].count(each) for each in range(3)]) - min(counts) <= 2 for end in range(13))


def test_a_stream_of_other_writes_does_not_starve_a_pipeline() -> None:
    leader = Leader()
    leader.take(*[EXPENSIVE["writing script"]] * 4)
    for _ in range(8):
        leader.take(call("INCR", "other"), connection=2)
        leader.commit()
        leader.take(call("INCR", "other"), connection=3)
        leader.ring()
    assert {1, 2, 3, 4} <= set(served(leader, rounds=0))


def test_pipeline_continues_only_after_a_read_of_another_client_is_confirmed(filled: Leader) -> None:
    filled.take(*[EXPENSIVE["set read"]] * 3)
    served(filled, rounds=1)
    filled.commit()
    filled.take(call("GET", "a"), connection=2)
    filled.ring()
    (confirm,) = filled.consensus.take()
    assert isinstance(confirm, Confirm)
    filled.led.confirmed(confirm.number)
    assert len(served(filled)) == 3


@pytest.mark.parametrize("expensive", EXPENSIVE)
def test_expensive_requests_of_many_clients_do_not_block_the_mailbox_of_the_store_actor(
    filled: Leader, expensive: str
) -> None:
    for connection in range(5):
        filled.take(EXPENSIVE[expensive], connection=connection)
    (first,) = filled.consensus.take()
    filled.consensus.tell(first)
    assert len(served(filled)) == 5


def test_cheap_pipelines_of_several_clients_share_one_log_entry() -> None:
    leader = Leader()
    leader.take(call("SET", "first", "1"))
    for connection in range(2, 22):
        leader.take(*[call("INCR", "n")] * 100, connection=connection)
    leader.commit()
    assert [len(entry.batch.answers) for entry in leader.entries] == [1, 2000]


class Pipeliner:
    """A client that sends commands at once and collects the replies."""

    def __init__(self, stage: Stage, name: str) -> None:
        self.latest, self.replies, self.deliveries = 0.0, [], 0
        self._stage, self._name, self._reader = stage, name, hiredis.Reader(encoding="latin-1")
        self._connection = stage.connect(self, name)

    def ask(self, *commands: tuple[str, ...]) -> list:
        self.replies, self.deliveries = [], 0
        data = b"".join(map(hiredis.pack_command, commands))
        self._stage.tell(self._name, Received(connection=self._connection, data=data))
        self._stage.cluster.run(0.5)
        return self.replies

    def hears(self, _, data: bytes) -> None:
        self.deliveries += 1
        self._reader.feed(data)
        while (reply := self._reader.gets()) is not False:
            self.replies.append(reply)


def connected() -> Pipeliner:
    stage = Stage(1)
    stage.cluster.run(3.0)
    return Pipeliner(stage, followers(stage)[0])


def test_a_pipeline_that_is_sent_as_one_transaction_is_executed_in_parts_and_each_command_once() -> None:
    client = connected()
    client.ask(("SET", "large", "x" * (BATCH_WORK * BYTES_PER_UNIT // 20)), *[("GET", "n")] * 20)
    replies = client.ask(*[("INCR", "large"), ("INCR", "n")] * 100)
    assert replies[1::2] == list(range(1, 101))
    assert client.deliveries >= 5


def test_a_pipeline_of_stale_reads_is_executed_in_parts() -> None:
    client = connected()
    client.ask(("SADD", "set", *map(str, range(BATCH_WORK // 20))), ("READONLY",), *[("GET", "n")] * 20)
    limits = list(range(1, 101))
    assert client.ask(*[("SINTERCARD", "1", "set", "LIMIT", str(limit)) for limit in limits]) == limits
    assert client.deliveries >= 5


def test_a_cluster_serves_others_between_the_commands_of_a_pipeline() -> None:
    stage = Stage(2)
    stage.cluster.run(3.0)
    ScriptedClient(stage, stage.leader().name, lambda: [("INCR", "n")], pause_s=0.001).begin()
    client = Pipeliner(stage, followers(stage)[0])
    client.ask(*[("GET", "n")] * 20)
    counts = client.ask(*[("EVAL", f"{SLOW} return redis.call('incr', 'n')", "0")] * 10)
    assert counts == sorted(counts)
    assert counts[-1] - counts[0] >= 9 + 3
