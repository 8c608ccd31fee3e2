"""The shortcut past redis-py's packing sends the same bytes as redis-py, or declines."""

import enum

import pytest
import redis
import redis.asyncio
from hypothesis import given
from hypothesis import strategies as st

from typed_raft.client.requests import RequestBuilder, unpack


class Colour(str, enum.Enum):  # noqa: UP042  # unlike a StrEnum, it is not formatted as its value
    RED = "red"


PLAIN = st.text() | st.binary() | st.integers() | st.floats() | st.sampled_from([Colour.RED, "\r\n$1\r\n"])


@pytest.mark.parametrize("module", [redis, redis.asyncio])
@given(st.sampled_from(["SET", "get", "CONFIG GET"]), st.lists(PLAIN, max_size=4))
def test_built_request_is_the_one_that_redis_py_packs(module, name, words) -> None:
    request = RequestBuilder({"encoding": "UTF8"}).build((name, *words))
    assert [request] == unpack(module.Connection().pack_command(name, *words))
    assert {type(word) for word in request} == {str}


@pytest.mark.parametrize(
    ("options", "word"),
    [
        *(({}, word) for word in (True, None, bytearray(b"x"), memoryview(b"x"), "\udc80")),
        ({"encoding": "utf-16"}, "x"),
        ({"encoding": "unknown"}, "x"),
        ({"encoder_class": object}, b"x"),
        ({"command_packer": object()}, b"x"),
    ],
)
def test_unusual_words_and_encodings_are_left_to_redis_py(options, word) -> None:
    assert RequestBuilder(options).build(("GET", word)) is None


def test_large_ascii_text_is_not_copied() -> None:
    assert RequestBuilder({}).build(("SET", "k", value := "x" * 2**20))[2] is value


def test_argument_above_the_limit_of_a_node_is_refused_without_being_sent(stage) -> None:
    store = stage.connect({})
    with pytest.raises(redis.ResponseError, match="invalid bulk length"):
        stage(store.set("k", b"x" * (8 * 2**20 + 1)))
    assert (stage(store.set("k", 1)), stage.counts("SET")) == (True, [1])
