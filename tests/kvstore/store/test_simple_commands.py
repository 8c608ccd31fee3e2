"""The leader executes the simple commands of many clients together, with the results of executing them singly."""

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.commands import simple, table
from kvstore.execution.errors import WRITE_TOO_LARGE
from kvstore.executor import BATCH_WORK, BatchExecutor
from kvstore.gateway.pending import NO_OP
from kvstore.store.request_batch import RequestBatch
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from messages.wire import Forward
from protocol.resp.replies import TooLargeError
from simulator.explore.generation.generator import generate_scenario
from simulator.virtual import simulate
from tests.kvstore.commands.strategies import DATA, ENDS, KEYS, TEXTS
from tests.kvstore.commands.strategies_collections import COLLECTIONS
from tests.kvstore.single_leader import Leader, call
from tests.sizes import sized

SETS = st.tuples(st.just("SET"), KEYS, TEXTS | st.just("v" * 5000))
RARE = st.sampled_from(
    [
        ("STRLEN", "bug"),
        ("SETRANGE", "large", "3000000", "x"),
        ("GET", "large"),
        ("SET", "k" * 70_000, "v"),
        ("SET", "a", "v", "PX", "1"),
        ("CONFIG", "SET", "notify-keyspace-events", "KEA"),
        ("ACL", "SETUSER", "default", "-set"),
        ("ACL", "DELUSER", "ann"),
        ("XADD", "a", "*", "f", "v"),
    ]
)
WORDS = st.one_of(DATA, ENDS, COLLECTIONS, SETS, RARE).filter(lambda words: words[0].lower() != "select")
SENDERS = st.sampled_from([{}] * 12 + [{"db": 1}, {"protocol": 3}, {"user": "ann"}, {"tracks_reads": True}])


def calls_of(words):
    return st.builds(lambda them, more: Call(**{"db": 0, "protocol": 2, **more}, arguments=tuple(them)), words, SENDERS)


BATCHES = st.lists(st.lists(calls_of(SETS), max_size=12) | st.lists(calls_of(WORDS), max_size=12), max_size=6)


def with_bug(patch):
    """Make `STRLEN bug` write a key, and then raise an exception."""
    command = table.COMMANDS["strlen"]

    def run(context, arguments):
        if arguments[1] == "bug":
            context.overlay.change([context.put("half", "done")])
            raise KeyError("bug")
        return command.run(context, arguments)

    patch.setitem(table._SPELLINGS, "STRLEN", replace(command, run=run))


def served(batches, memory_max=None):
    """Return the log entries and the messages of a leader that gets each batch from as many connections."""
    leader = Leader(memory_max=memory_max)
    leader.led.usable = VersionEnabled(version=NEWEST)
    leader.ask(call("ACL", "SETUSER", "ann", "on", "nopass", "~a", "+@all"))
    first = 2
    for calls in batches:
        asked = tuple(ForwardedRequest(connection=number, call=each) for number, each in enumerate(calls, first))
        names = {"src": "0002", "dst": "0001", "leader": "0001", "asker": "p"}
        leader.now_ms += 1
        leader.led.accept([Forward(**names, term=1, first=first, settled=0, asked=asked)], leader.at, leader.now_ms)
        first += len(asked)
        leader.commit()
        while leader.alarms:
            leader.ring()
            leader.commit()
    return leader.entries, leader.wire.take()


def assert_same_as_singly(batches, memory_max=None):
    with pytest.MonkeyPatch.context() as patch:
        with_bug(patch)
        together = served(batches, memory_max)
        patch.setattr(BatchExecutor, "execute_simple", lambda *_: [])
        assert together == served(batches, memory_max)
    return [reply for _, reply in sorted(each for message in together[1] for each in message.answers)]


@given(batches=BATCHES, memory_max=st.sampled_from([None, None, 1000]))
@settings(max_examples=sized(500), deadline=None)
@pytest.mark.sweep
def test_generated_batches_give_the_same_entries_and_replies_as_single_commands(batches, memory_max):
    assert_same_as_singly(batches, memory_max)


def test_command_that_hits_a_bug_changes_nothing_and_no_other_reply():
    lines = ["INCR n", "STRLEN bug", "INCR n", "EXISTS half"]
    first, failed, *rest = assert_same_as_singly([[call(*line.split()) for line in lines]])
    assert failed.startswith("-ERR internal error")
    assert [first, *rest] == [":1\r\n", ":2\r\n", ":0\r\n"]


@pytest.mark.parametrize("before", [[], [call("INCR", "n")]], ids=["alone", "after a write"])
def test_command_that_is_rolled_back_runs_only_once(before, monkeypatch):
    runs = []

    def too_large(_context, arguments):
        runs.append(arguments)
        raise TooLargeError(WRITE_TOO_LARGE)

    monkeypatch.setitem(table._SPELLINGS, "SPOP", replace(table.COMMANDS["spop"], run=too_large))
    assert Leader().ask(*before, call("SPOP", "s", "9"))[-1] == f"-{WRITE_TOO_LARGE}\r\n"
    assert len(runs) == 1


def test_batch_does_not_read_the_arguments_of_the_large_commands_that_wait_behind_it():
    class Counted(tuple):
        __slots__ = ()

        def __iter__(self):
            reads.append(self)
            return super().__iter__()

    def count_reads(commands):
        reads.clear()
        served([[Call(db=0, protocol=2, arguments=Counted(("DEL", *["k"] * BATCH_WORK)))] * commands])
        return len(reads)

    reads = []
    assert count_reads(8) <= 2 * count_reads(4)


def test_only_the_commands_of_a_deleted_user_are_refused():
    gone = Call(db=0, protocol=2, arguments=("INCR", "n"), user="gone")
    replies = assert_same_as_singly([[gone, gone, call("INCR", "n")]])
    assert [reply[:4] for reply in replies] == ["-NOA", "-NOA", ":1\r\n"]


def test_memory_limit_refuses_only_the_commands_that_add_data():
    replies = assert_same_as_singly([[call("SET", "a", "v" * 2000)], [call("SET", "b", "1"), call("DEL", "a")]], 1000)
    assert [reply[:4] for reply in replies] == ["+OK\r", "-OOM", ":1\r\n"]


@pytest.mark.parametrize(
    "calls",
    [
        [call("SET", f"k{number}", "v") for number in range(4000)],
        [call("SET", f"k{number}", "v" * 900_000) for number in range(12)],
        [call("SETRANGE", f"k{number}", "3000000", "x") for number in range(5)],
        [call("SET", "a", "v" * 4000), *[call("GETEX", "a")] * 499],
    ],
    ids=["work", "arguments", "changes", "logged replies"],
)
def test_full_batch_ends_at_the_same_request(calls):
    assert len(assert_same_as_singly([calls])) == len(calls)


def test_blocked_client_is_served_between_two_simple_commands():
    words = ("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">")
    read = Call(db=0, protocol=2, arguments=words, waits_ms=0)
    batches = [[call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")], [read], [call("SET", "s", "x"), call("DEL", "s")]]
    assert any(reply.startswith("-WRONGTYPE") for reply in assert_same_as_singly(batches))


def test_cancellation_is_no_simple_command():
    assert NO_OP.arguments[0] not in simple.SIMPLE


@pytest.mark.sweep
def test_fuzzer_has_several_leaders_execute_writes_of_several_clients_together(monkeypatch):
    begin, terms = RequestBatch._execute_simple, set()

    def observed(requests, batch, queue):
        done = begin(requests, batch, queue)
        if batch.has_changes and len({request.client for request, _ in done}) > 1:
            terms.add(requests._sender.term)
        return done

    def count_leaders(seed):
        terms.clear()
        assert not simulate(generate_scenario(seed), seed).findings
        return len(terms)

    monkeypatch.setattr(RequestBatch, "_execute_simple", observed)
    assert any(count_leaders(seed) > 1 for seed in range(2000) if generate_scenario(seed).redis)
