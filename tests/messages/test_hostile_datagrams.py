"""For any bytes, the decoder quickly returns a message or a rejection, and never raises."""

import json
import time
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Final, get_args

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from messages.codec import DATAGRAM_BYTES_MAX, Reason, Rejection, decode
from messages.wire import Inbound as Decoded
from tests.messages.corruption import MUTATIONS
from tests.messages.datagrams import written
from tests.messages.examples import GOOD
from tests.sizes import sized
from tests.speed import scaled

MUTATED: Final = 110_000
CPU_S_MAX: Final = 0.1
"""For one datagram; even the largest takes a few milliseconds."""


def check(datagram: bytes) -> Reason | None:
    """Decode, and check that the result is a whole message, or a rejection with its reason and position."""
    began = time.thread_time()
    outcome = decode(datagram)
    assert time.thread_time() - began < scaled(CPU_S_MAX)
    if not isinstance(outcome, Rejection):
        assert decode(written(outcome)) == outcome, "an accepted message must survive encoding and decoding"
        return None
    assert outcome.where.startswith("$")
    assert outcome.detail
    return outcome.reason


def mutated(count: int, random: Random) -> Iterator[bytes]:
    """Yield valid messages corrupted in every way, some of them twice."""
    good = [written(message) for message in GOOD]
    for number in range(count):
        mutate = MUTATIONS[number % len(MUTATIONS)]
        damaged = mutate(random.choice(good), random)
        yield MUTATIONS[0](damaged, random) if damaged and random.random() < 0.1 else damaged


def test_sample_messages_for_decoder_fuzzing_cover_every_type_and_are_accepted() -> None:
    assert {type(message) for message in GOOD} == set(get_args(Decoded))
    assert [decode(written(message)) for message in GOOD] == list(GOOD)


@pytest.mark.sweep
def test_damaged_datagrams_decode_to_a_message_or_a_rejection() -> None:
    outcomes = Counter(check(datagram) for datagram in mutated(MUTATED, Random("hostile datagrams")))
    assert outcomes.total() >= 100_000
    assert outcomes.keys() == {*get_args(Reason), None} - {"oversize"}
    assert min(outcomes.values()) >= 100, "each outcome should occur at least 100 times"


@pytest.mark.parametrize("piece", [b"[", b'{"a":', b'"', b"\\", b"9", b"-", b"\xf0\x9f\x98\x80", b"\xff", b"\0", b" "])
@pytest.mark.parametrize("size", [0, 1, DATAGRAM_BYTES_MAX, DATAGRAM_BYTES_MAX + 1])
def test_decoder_survives_a_datagram_filled_with_one_repeated_token(piece: bytes, size: int) -> None:
    datagram = (piece * size)[:size]
    assert check(datagram) == "oversize" if size > DATAGRAM_BYTES_MAX else check(datagram) is not None


@pytest.mark.parametrize("field", ["key", "entries", "unknown"])
@pytest.mark.parametrize(("opened", "closed"), [("[", "]"), ('{"a":', "}")])
def test_most_deeply_nested_datagram_is_rejected(field: str, opened: str, closed: str) -> None:
    depth = (DATAGRAM_BYTES_MAX - 100) // len(opened + closed)
    reason = check(f'{{"type":"append","{field}":{opened * depth}1{closed * depth}}}'.encode())
    assert reason in {"not_json", "malformed"}  # the size of the thread's stack decides how deep the decoder gets


@given(datagram=st.binary(max_size=200))
@example(datagram=b"")
@settings(max_examples=sized(300), deadline=None)
def test_decoder_survives_arbitrary_bytes(datagram: bytes) -> None:
    check(datagram)


values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(), lambda inner: st.lists(inner, max_size=3)
)
tags = st.sampled_from([message.type for message in GOOD])


@given(fields=st.dictionaries(st.sampled_from(["src", "dst", "leader", "term", "entries", "MID"]), values), tag=tags)
@settings(max_examples=sized(300), deadline=None)
def test_decoder_survives_arbitrary_json_objects(fields: dict[str, object], tag: str) -> None:
    check(json.dumps({**fields, "type": tag}).encode())
