"""The parser returns the same requests however the input is split, and allocates nothing for announced sizes."""

import tracemalloc

import pytest
from hypothesis import given
from hypothesis import strategies as st

from protocol.resp.parser import UNAUTHENTICATED_LIMITS, Limits, ProtocolError, Request, RequestParser, memory_of
from tests.kvstore.commands.reference import request
from tests.linearizability.effort import Effort

LIMITS = Limits()
ARGUMENT = st.binary(max_size=12) | st.sampled_from(
    [b"\r\n*1\r\n$4\r\nPING\r\n", b"*99999", b"~123456", b"\r\n$3\r\n", b"+"]
)
MANY = b"".join(
    [request("GET", "a"), b"get 'b c'\r\n", request("SET", "\r\n*2\r\n", "~99999"), b"*0\r\n\r\n", request("PING")]
)


def read(pieces: list[bytes], limits: Limits = LIMITS) -> tuple[list[Request], str]:
    """Return the parsed requests, and the protocol error that followed them."""
    requests, found = RequestParser(), []
    try:
        for piece in pieces:
            found += requests.receive(piece, limits)
    except ProtocolError as error:
        return found + error.found, str(error)
    return found, ""


@given(st.lists(st.lists(ARGUMENT, min_size=1, max_size=4), max_size=5), st.data())
def test_resp_requests_are_parsed_the_same_however_the_input_is_split(
    sent: list[list[bytes]], data: st.DataObject
) -> None:
    whole = b"".join(request(*words) for words in sent)
    cuts = sorted(data.draw(st.lists(st.integers(0, len(whole)), max_size=4)))
    pieces = [whole[start:end] for start, end in zip([0, *cuts], [*cuts, len(whole)], strict=True)]
    assert read(pieces) == ([[word.decode("latin-1") for word in words] for words in sent], "")


@pytest.mark.parametrize("byte", b"01239*$-\r\n \0\xc3\xff")
def test_corrupted_resp_request_is_parsed_the_same_whole_and_byte_by_byte(byte):
    whole = request("SET", "", "$1")
    for place in range(len(whole)):
        data = whole[:place] + bytes([byte]) + whole[place + 1 :]
        assert read([data], UNAUTHENTICATED_LIMITS) == read([bytes([each]) for each in data], UNAUTHENTICATED_LIMITS)


@given(st.lists(ARGUMENT | st.sampled_from([b"x" * 999, b"y" * 1000]), min_size=9, max_size=60), st.data())
def test_request_with_many_arguments_is_parsed_the_same_however_it_is_split(words, data):
    whole = request(*words) + request("PING")
    cuts = sorted(data.draw(st.lists(st.integers(0, len(whole)), min_size=1, max_size=4)))
    pieces = [whole[start:end] for start, end in zip([0, *cuts], [*cuts, len(whole)], strict=True)]
    assert read(pieces) == ([[word.decode("latin-1") for word in words], ["PING"]], "")


@pytest.mark.parametrize("byte", b"01239*$-\r\n \0\xff")
def test_corrupted_request_with_many_arguments_is_parsed_the_same_in_runs_and_byte_by_byte(byte):
    whole = request("SADD", "key", "", "$1", "\r\n", *"abcdefghij")
    for place in range(len(whole)):
        data = whole[:place] + bytes([byte]) + whole[place + 1 :]
        assert read([data[:6], data[6:]]) == read([bytes([each]) for each in data])


@pytest.mark.parametrize(("count", "error"), [(100, ""), (101, "request is too large (maximum 1000 bytes)")])
def test_request_size_limit_applies_to_many_short_arguments(count, error):
    whole = request(*["0123456789"] * count)
    assert read([whole[:10], whole[10:]], Limits(request_bytes_max=1000))[1] == error


def test_resp_parser_limits_also_apply_to_a_single_short_request():
    assert read([request(*"abcdefghijk")], UNAUTHENTICATED_LIMITS) == ([], "unauthenticated multibulk length")


@pytest.mark.parametrize("size", range(1, len(MANY) + 1))
def test_inline_and_multibulk_requests_may_be_split_anywhere(size: int) -> None:
    pieces = [MANY[start : start + size] for start in range(0, len(MANY), size)]
    assert read(pieces) == ([["GET", "a"], ["get", "b c"], ["SET", "\r\n*2\r\n", "~99999"], ["PING"]], "")


@pytest.mark.parametrize(
    ("data", "wrong"),
    [
        (b"*2000000000\r\n", "invalid multibulk length"),
        (b"*99999999999999999999\r\n", "invalid multibulk length"),
        (b"*1\r\n~500000000\r\n", "expected '$', got '~'"),
        (b"*1\r\n*500000000\r\n", "expected '$', got '*'"),
        pytest.param(b"*9999\r\n" * 9000, "expected '$', got '*'", id="nested arrays"),
        pytest.param(b"*9999\r\n$0\r\n\r\n" * 4000, "expected '$', got '*'", id="nested after arguments"),
        pytest.param(b"*1\r\n" + b"%9\r\n" * 9000, "expected '$', got '%'", id="nested maps"),
        (b"*2\r\n$0\r\nXX*20000000\r\n", "expected '$', got '*'"),
        (b"*2\r\n$3\r\nGET\r\n$8388609\r\n", "invalid bulk length (maximum 8388608 bytes)"),
        (b"*2\r\n$3\r\nGET\r\n$-5\r\n", "invalid bulk length"),
        (b"*5" + b"0" * 70_000, "too big mbulk count string"),
        (b"*1\r\n$5" + b"0" * 70_000, "too big bulk count string"),
        (b"a" * 70_000, "too big inline request"),
    ],
)
def test_oversized_request_is_rejected_before_it_is_buffered(data: bytes, wrong: str) -> None:
    tracemalloc.start()
    try:
        assert read([data]) == ([], wrong)
        assert tracemalloc.get_traced_memory()[1] < 1_000_000
    finally:
        tracemalloc.stop()


def test_resp_parser_allocates_no_memory_for_arguments_that_are_only_announced() -> None:
    tracemalloc.start()
    try:
        assert read([b"*1000000\r\n$4\r\nMGET\r\n"]) == ([], "")
        assert tracemalloc.get_traced_memory()[1] < 100_000
    finally:
        tracemalloc.stop()


def test_total_size_of_the_arguments_of_a_request_is_limited() -> None:
    small = Limits(argument_bytes_max=100, request_bytes_max=250)
    assert read([request("a" * 100, "b" * 100, "c" * 50)], small) == ([["a" * 100, "b" * 100, "c" * 50]], "")
    assert read([request("a" * 100, "b" * 100, "c" * 51)], small) == ([], "request is too large (maximum 250 bytes)")


def test_unauthenticated_clients_have_lower_request_size_limits() -> None:
    assert read([request(*"abcdefghijk")], UNAUTHENTICATED_LIMITS) == ([], "unauthenticated multibulk length")
    assert read([request("a", "b" * 20_000)], UNAUTHENTICATED_LIMITS) == ([], "unauthenticated bulk length")


def test_long_value_arriving_in_small_pieces_is_not_reparsed_repeatedly() -> None:
    value = "v" * 8 * 2**20
    whole = request("SET", "key", value)
    assert read([whole[start : start + 65536] for start in range(0, len(whole), 65536)]) == (
        [["SET", "key", value]],
        "",
    )


@pytest.mark.parametrize("word", ["ab", "x" * 20, "x" * 5000])
@pytest.mark.parametrize("per_request", [1, 3, 2000])
def test_estimated_memory_of_parsed_and_incomplete_requests_is_close_to_the_real_one(word, per_request) -> None:
    data, parser = (request(*[word] * per_request) * (4000 // per_request))[:-3], RequestParser()
    tracemalloc.start()
    try:
        requests = parser.receive(data, Limits())
        used = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert 0.9 * used < memory_of(requests) + parser.buffered_bytes < 1.7 * used


@pytest.mark.parametrize(("size", "count", "is_searched"), [(10**6, 1, False), (10_000, 20, False), (3000, 40, True)])
def test_only_short_arguments_are_searched_for_unsafe_headers(monkeypatch, size, count, is_searched) -> None:
    searched, value = [], "%\r\n*" + "v" * size
    monkeypatch.setattr("protocol.resp.parser._is_suspicious", searched.append)
    assert read([request("SET", "key", value) * count]) == ([["SET", "key", value]] * count, "")
    assert bool(searched) == is_searched


def test_pipeline_keeps_the_fast_path_wherever_a_read_cuts_it() -> None:
    one = request("SET", "key", "value")
    whole = one * 1000
    for cut in range(500 * len(one), 501 * len(one)):
        with Effort() as effort:
            assert read([whole[:cut], whole[cut:]]) == ([["SET", "key", "value"]] * 1000, "")
        assert effort.calls < 500, cut
