"""The model of streams accepts what a single store may reply, and rejects lost, repeated and reordered entries."""

from contextlib import suppress
from itertools import count
from random import Random

import hiredis
import pytest

from linearizability import ERROR, Request
from simulator.virtual.redis.order import ProgramOrder
from simulator.virtual.redis.transcript import Transcript
from simulator.virtual.redis.workloads.random_streams import RandomStreams
from tests.kvstore.commands.reference import Ours, request
from tests.linearizability.histories import History, asked, judged
from tests.sizes import sized

A, B = ("5-0", ("f", "a")), ("7-0", ("f", "b"))
ADDED = [asked("XGROUP CREATE s g 0 MKSTREAM", "OK", 0, 1), asked("XADD s * f a", "5-0", 2, 3)]
DELIVERED = [*ADDED, asked("XREADGROUP GROUP g ann STREAMS s >", (("s", (A,)),), 4, 5)]

RIGHT: dict[str, History] = {
    "concurrent entries are ordered by their IDs": [
        asked("XADD s * f b", "7-0", 0, 2),
        asked("XADD s * f a", "5-0", 1, 3),
        asked("XRANGE s - +", (A, B), 4, 5),
    ],
    "a read reveals the ID of a lost XADD": [
        *ADDED,
        asked("XADD s * f b", None, 4),
        asked("XREAD STREAMS s 5-0", ("s", (B,)), 5, 6),
        asked("XDEL s 7-0", 1, 7, 8),
    ],
    "an entry is pending although no client has seen it": [
        *DELIVERED,
        asked("XADD s * f b", None, 6),
        asked("XREADGROUP GROUP g bob STREAMS s >", None, 6),
        asked("XPENDING s g - + 9 bob", (("9-3", "bob", 40, 1),), 7, 8),
    ],
    "a deleted entry stays pending until it is claimed": [
        *DELIVERED,
        asked("XTRIM s MAXLEN 0", 1, 6, 7),
        asked("XREADGROUP GROUP g ann STREAMS s 0", (("s", (("5-0", None),)),), 8, 9),
        asked("XAUTOCLAIM s g bob 0 0", ("0-0", (), ("5-0",)), 10, 11),
        asked("XACK s g 5-0", 0, 12, 13),
        asked("TYPE s", "stream", 14, 15),
    ],
    "errors": [
        *ADDED,
        asked("XGROUP CREATE s g 0", ERROR, 4, 5),
        asked("XPENDING s other - + 9", ERROR, 6, 7),
        asked("LLEN s", ERROR, 8, 9),
    ],
    "$ is resolved late": [
        *ADDED,
        asked("XMARK s m", "7-0", 1, 6),
        asked("XADD s * f b", "7-0", 4, 5),
        asked("XREADMARKED s m", (("s", (B,)),), 1, 6),
    ],
}

WRONG: dict[str, History] = {
    "an ID goes back": [*ADDED, asked("XADD s * f b", "4-9", 4, 5)],
    "the ID of a deleted entry is used again": [
        *ADDED,
        asked("XDEL s 5-0", 1, 4, 5),
        asked("XADD s * f b", "5-0", 6, 7),
    ],
    "a lost XADD got an old ID": [
        *ADDED,
        asked("XADD s * f b", None, 4),
        asked("XRANGE s - +", (A, ("4-0", ("f", "b"))), 5, 6),
    ],
    "two consumers get one entry": [*DELIVERED, asked("XREADGROUP GROUP g bob STREAMS s >", (("s", (A,)),), 4, 5)],
    "an entry is not delivered": [*ADDED, asked("XREADGROUP GROUP g ann BLOCK 9 STREAMS s >", None, 4, 5)],
    "a pending entry is lost": [*DELIVERED, asked("XPENDING s g - + 9", (), 6, 7)],
    "an entry is acknowledged twice": [*DELIVERED, asked("XACK s g 5-0", 1, 6, 7), asked("XACK s g 5-0", 1, 6, 7)],
    "a claim is not counted": [
        *DELIVERED,
        asked("XCLAIM s g bob 0 5-0", (A,), 6, 7),
        asked("XPENDING s g - + 9", (("5-0", "bob", 0, 1),), 8, 9),
    ],
    "$ skips an entry": [
        *ADDED,
        asked("XMARK s m", "7-0", 1, 1.5),
        asked("XADD s * f b", "7-0", 4, 5),
        asked("XREADMARKED s m", (("s", (B,)),), 1, 6),
    ],
    "$ returns an old entry": [
        *ADDED,
        asked("XMARK s m", "5-0", 4, 5),
        asked("XREADMARKED s m", (("s", (A,)),), 4, 5),
    ],
}


@pytest.mark.parametrize("history", RIGHT.values(), ids=RIGHT)
def test_linearizability_checker_accepts_possible_stream_history(history: History) -> None:
    assert judged(history) == ""


@pytest.mark.parametrize("history", WRONG.values(), ids=WRONG)
def test_linearizability_checker_rejects_impossible_stream_history(history: History) -> None:
    assert judged(history) != ""


@pytest.mark.parametrize("command", ["XREAD STREAMS s t 0 0", "XCLAIM s g bob 60 5-0", "XGROUP CREATECONSUMER s g bob"])
def test_linearizability_checker_raises_an_error_for_an_unsupported_stream_command(command: str) -> None:
    with pytest.raises(ValueError, match="no model"):
        judged([*DELIVERED, asked(command, (), 6, 7)])


@pytest.mark.parametrize("protocol", ["2", "3"])
@pytest.mark.parametrize("seed", range(sized(10)))
def test_linearizability_model_of_streams_agrees_with_the_store(seed: int, protocol: str) -> None:
    ours, reader, clock = Ours(), hiredis.Reader(), count()
    streams = RandomStreams(Random(seed), lambda: f"v{next(clock)}")
    history: list[Request] = []

    def report(_: str, sentence: str) -> None:
        pytest.fail(sentence)

    transcript = Transcript("a", ProgramOrder("a", {}, report), history.append, report, lambda _: True, {})

    def send(command: tuple[str, ...]) -> object:
        transcript.asked(command, next(clock))
        reader.feed(ours.ask(request(*command)))
        transcript.answered(reply := reader.gets(), next(clock))
        return reply

    send(("HELLO", protocol))
    for _ in range(150):
        dialogue, replies = streams.dialogue(), None
        with suppress(StopIteration):
            while True:
                replies = list(map(send, dialogue.send(replies)))
    assert judged(history) == ""
    assert {"XADD", "XREADGROUP", "XACK"} <= {each.asked[0] for each in history}
