"""An error about invalid JSON names an unpaired surrogate, which msgspec may call truncated input."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from messages.codec import decode
from simulator.grading.maelstrom.wire import read_line
from simulator.network.wire import MalformedError, read_answer, read_header
from simulator.scenarios.loading import ConfigError, parse
from util.json_errors import unpaired_surrogate

HALF = rb'{"src": "0015", "dst": "0000", "type": "put", "MID": "1", "key": "k", "value": "well done \ud83d"}'


@given(st.lists(st.sampled_from(["\ud83d", "\ude00", "😀", "\\", "ud83d", '"', "a"])).map("".join))
def test_surrogate_is_named_exactly_if_it_is_unpaired(text):
    encoded = json.dumps(text)
    assert bool(unpaired_surrogate(encoded)) == any("\ud800" <= each <= "\udfff" for each in json.loads(encoded))


def test_replica_names_the_surrogate():
    assert r"unpaired surrogate \ud83d" in decode(HALF).detail


@pytest.mark.parametrize("read", [read_header, read_answer, read_line, lambda text: parse(text, "file")])
def test_simulator_names_the_surrogate(read):
    with pytest.raises((MalformedError, ConfigError), match="unpaired surrogate"):
        read(rb'{"type": "ok", "value": "well done \ud83d"}')
