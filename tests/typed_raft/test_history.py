"""`History` accepts what a correct server replies through redis-py, and explains what no server could reply."""

import pickle
from contextlib import suppress
from random import Random

import pytest
import redis

from linearizability.supported import FORMS
from tests.documents import DOCS
from tests.sizes import sized
from typed_raft.history import Call, History, NotLinearizableError, UndecidedError
from typed_raft.testing import LocalCluster


def serial(*steps) -> History:
    """A history of (command, reply) pairs, one after another. An exception as the reply is raised in the block."""
    history = History()
    for command, reply in steps:
        with suppress(OSError), history.record(*(command.split() if isinstance(command, str) else command)) as call:
            if isinstance(reply, OSError):
                raise reply
            call.reply = reply
    return history


def test_history_check_explains_a_stale_read_by_the_calls_that_it_conflicts_with():
    history = serial(("SET other x", True), ("SET k old", True), ("SET k new", True), ("GET k", b"old"))
    with pytest.raises(NotLinearizableError) as raised:
        history.check()
    assert str(raised.value).startswith("key 'k': GET k of client MainThread answered 'old' (")
    assert "SET k new" in str(raised.value)
    assert "other" not in str(raised.value)


def test_history_example_in_the_manual_is_not_linearizable():
    section = (DOCS / "python.md").read_text("utf-8").partition("## Histories")[2]
    with pytest.raises(NotLinearizableError, match="INCR n of client MainThread answered 1"):
        exec(section.split("```")[1].removeprefix("python"), {})


def test_history_check_lets_overlapping_calls_execute_in_any_order():
    first = Call(client="a", command=("INCR", "n"), invoked_at=0, returned_at=2, reply=2)
    History([first, Call(client="b", command=("INCR", "n"), invoked_at=1, returned_at=3, reply=1)]).check()
    with pytest.raises(NotLinearizableError):
        History([first, Call(client="b", command=("INCR", "n"), invoked_at=2.5, returned_at=3, reply=1)]).check()


@pytest.mark.parametrize(
    ("error", "possible"), [("UNKNOWN outcome", {1, 2}), ("timed out", {1, 2}), ("UNAVAILABLE no leader", {1})]
)
@pytest.mark.parametrize("count", [1, 2, 3])
def test_history_check_lets_a_failed_call_execute_once_unless_the_cluster_was_unavailable(error, possible, count):
    history = serial(("INCR n", OSError(error)), ("INCR n", count))
    if count in possible:
        history.check()
    else:
        with pytest.raises(NotLinearizableError):
            history.check()


def test_recorded_call_in_flight_has_an_unknown_outcome_also_in_another_process():
    history = History()
    with history.record("SET", "k", 1.5) as writing:
        with history.record("GET", "k") as reading:
            reading.reply = "1.5"
        History(pickle.loads(pickle.dumps(history.calls))).check()
        writing.reply = True


def test_history_check_requires_a_transaction_to_be_atomic():
    both = ([("SET", "a", "1"), ("SADD", "b", "1")], OSError())
    serial(both, ([("GET", "a"), ("SISMEMBER", "b", "1")], ["1", True])).check()
    with pytest.raises(NotLinearizableError):
        serial(both, ([("GET", "a"), ("SISMEMBER", "b", "1")], ["1", False])).check()


def test_history_check_reports_early_key_expiry_only_beyond_the_tolerance():
    history = serial(("SET lock a nx px 600000", True), ("SET lock b nx px 600000", True))
    history.check()
    with pytest.raises(NotLinearizableError):
        history.check(early_expiry_s=1)


def test_history_check_out_of_steps_raises_undecided():
    with pytest.raises(UndecidedError, match="raise steps_max"):
        serial(*(("INCR n", count) for count in range(1, 20))).check(steps_max=3)


@pytest.mark.parametrize(
    ("steps", "problem"),
    [
        ([], "nothing to check"),
        ([("EVAL script 0", 1)], "no model of 'EVAL'"),
        ([("ZRANGE z 0 -1 REV", [])], "only 'ZRANGE key integer integer'"),
        ([("SET k v EXAT 5", True)], "only 'SET key word"),
        ([("INCRBY n one", 1)], "only 'INCRBY key integer'"),
        ([("GET k", object())], "not a Redis reply"),
        ([([("GET", "k"), "GET"], None)], "either the words"),
        ([([("GET", "k")], None)], "a list of 1 replies"),
        ([("SADD k a", 1), ("DEL k", 1), ("INCR k", 1)], "cannot mix strings and collections"),
        ([("SADD s a", 1), ("DEL s k", 1)], "cannot mix strings and collections"),
    ],
)
def test_history_with_unsupported_calls_raises_value_error(steps, problem):
    with pytest.raises(ValueError, match=problem):
        serial(*steps).check()


def test_history_recording_block_without_a_reply_raises_value_error():
    with pytest.raises(ValueError, match=r"assign it to call\.reply"), History().record("GET", "k"):
        pass


def random_command(random: Random, prefix: str) -> list[str]:
    """A command in one of the supported forms, on one of two keys of its type."""
    name = random.choice(sorted(FORMS)).decode()
    kind = name[0] if name[0] in "HSLZ" and name != "SET" else "L" if name[0] in "RB" else "string"
    if name in {"DEL", "EXISTS", "EXPIRE", "PEXPIRE", "PERSIST"}:
        kind = random.choice([*"HSLZ", "string"])
    values = {
        "key": [f"{prefix}{kind}1", f"{prefix}{kind}2"],
        "word": ["1", "20", "-3"] if name[0] == "H" else ["1", "a", "NX", ""],
        "integer": ["600000"] if "EXPIRE" in name else ["-2", "-1", "0", "1", "5"],
        "number": ["0.001"] if name[0] == "B" else ["0.1", "2", "-1e3"],
        "LEFT|RIGHT": ["left", "RIGHT"],
    }
    required, _, optional = FORMS[name.encode()].removesuffix("]...").partition(" [")
    if name == "SET":
        optional = random.choice(["NX", "xx", "GET", "nx get", "keepttl", "EX 600", "XX PX 600000"])
    words = required.split() + optional.split() * random.randrange(2)
    words += words[-1:] * (words[-1].endswith("...") and random.randrange(3))
    return [name, *(random.choice(values.get(word.removesuffix("..."), [word])) for word in words)]


@pytest.fixture(scope="module")
def node():
    with LocalCluster(1) as cluster:
        yield cluster.nodes[0]


@pytest.mark.processes
@pytest.mark.parametrize(("protocol", "decodes"), [(2, False), (3, True)])
def test_history_of_every_supported_command_on_a_real_node_is_linearizable(node, protocol, decodes):
    history, random = History(), Random(protocol)
    with redis.Redis(node.host, node.port, protocol=protocol, decode_responses=decodes) as store:
        for _ in range(sized(4000, sample=800)):
            command = random_command(random, f"{protocol}")
            options = {"get": True} if command[0] == "SET" and command[-1].upper() == "GET" and command[3:] else {}
            with suppress(redis.ResponseError), history.record(*command) as call:
                call.reply = store.execute_command(*command, **options)
    assert {call.command[0].encode() for call in history.calls if call.returned_at} == set(FORMS)
    History(call for call in history.calls if call.returned_at).check(early_expiry_s=1)
