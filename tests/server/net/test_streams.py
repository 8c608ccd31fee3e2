"""Bytes are cut into frames wherever the network has cut them."""

import pytest

from server.net.errors import ClusterError
from server.net.hello import MAGIC, BootstrapRequest, HelloReader, decode_hello, encode_hello
from server.net.streams import FrameError, FrameReader, frame

PAYLOADS = [b"", b"a", b"", b"bc" * 200, b"d"]
STREAM = b"".join(map(frame, PAYLOADS))


@pytest.mark.parametrize("size", [1, 2, 3, 4, 5, 7, 400, len(STREAM)])
def test_frames_come_out_whole_however_they_were_cut(size: int) -> None:
    frames = FrameReader(1000)
    pieces = [STREAM[begin : begin + size] for begin in range(0, len(STREAM), size)]
    assert [payload for piece in pieces for payload in frames.receive(piece)] == PAYLOADS


def test_frames_come_out_whole_when_cut_once_at_any_byte() -> None:
    for at in range(len(STREAM) + 1):
        frames = FrameReader(1000)
        assert [*frames.receive(STREAM[:at]), *frames.receive(STREAM[at:])] == PAYLOADS


def test_a_length_above_the_limit_is_refused_before_anything_else_comes() -> None:
    assert FrameReader(400).receive(frame(b"x" * 400)) == [b"x" * 400]
    with pytest.raises(FrameError, match="a frame of 401 bytes exceeds the limit of 400"):
        FrameReader(400).receive((401).to_bytes(4, "big"))


def test_a_first_frame_may_come_a_byte_at_a_time() -> None:
    said = BootstrapRequest(disk="d", address="db1:7001", cluster=("db1:7001",))
    first = HelloReader()
    *before, last = [first.receive(bytes([byte])) for byte in encode_hello(said)]
    assert set(before) == {None}
    assert last is not None
    assert decode_hello(last) == said


@pytest.mark.parametrize(
    ("said", "wrong"),
    [
        (b"-ERR unknown command\r\n", "not a Typed Raft node"),
        (b"\0typed-rift\n", "not a Typed Raft node"),
        (MAGIC + b"\x7f\0\0\0", "a frame of 2130706432 bytes exceeds the limit"),
    ],
)
def test_who_speaks_another_language_is_told_apart(said: bytes, wrong: str) -> None:
    with pytest.raises(ClusterError, match=wrong):
        HelloReader().receive(said)


@pytest.mark.parametrize(
    "payload", [b"", b"{}", b"\xff", b'{"type":"song"}', b'{"type":"link","lane":"slow"}', b"[" * 9999]
)
def test_a_first_frame_that_says_nothing_known_is_refused(payload: bytes) -> None:
    with pytest.raises(ClusterError, match="malformed handshake: "):
        decode_hello(payload)


def test_what_later_versions_say_beyond_this_one_is_ignored() -> None:
    later = b'{"type":"founder","protocol":[1,7],"disk":"d","address":"a:1","cluster":["a:1"],"mood":{"good":true}}'
    assert decode_hello(later) == BootstrapRequest(protocol=(1, 7), disk="d", address="a:1", cluster=("a:1",))
