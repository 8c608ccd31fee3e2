"""Frames are reassembled wherever the network has split the bytes."""

import pytest

from protocol.net.errors import ClusterError
from protocol.net.hello import MAGIC, BootstrapRequest, HelloReader, decode_hello, encode_hello
from protocol.net.sockets import FrameError, FrameReader, frame

PAYLOADS = [b"", b"a", b"", b"bc" * 200, b"d"]
STREAM = b"".join(map(frame, PAYLOADS))


@pytest.mark.parametrize("size", [1, 2, 3, 4, 5, 7, 400, len(STREAM)])
def test_frames_are_reassembled_from_chunks_of_any_size(size: int) -> None:
    frames = FrameReader(1000)
    pieces = [STREAM[begin : begin + size] for begin in range(0, len(STREAM), size)]
    assert [payload for piece in pieces for payload in frames.receive(piece)] == PAYLOADS


def test_frames_are_reassembled_when_split_at_any_byte() -> None:
    for at in range(len(STREAM) + 1):
        frames = FrameReader(1000)
        assert [*frames.receive(STREAM[:at]), *frames.receive(STREAM[at:])] == PAYLOADS


def test_oversized_frame_is_rejected_at_its_length_prefix() -> None:
    assert FrameReader(400).receive(frame(b"x" * 400)) == [b"x" * 400]
    with pytest.raises(FrameError, match="a frame of 401 bytes exceeds the limit of 400"):
        FrameReader(400).receive((401).to_bytes(4, "big"))


def test_peer_hello_may_arrive_one_byte_at_a_time() -> None:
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
def test_peer_hello_reader_rejects_another_protocol(said: bytes, wrong: str) -> None:
    with pytest.raises(ClusterError, match=wrong):
        HelloReader().receive(said)


@pytest.mark.parametrize(
    "payload", [b"", b"{}", b"\xff", b'{"type":"song"}', b'{"type":"link","lane":"slow"}', b"[" * 9999]
)
def test_malformed_peer_hello_is_rejected(payload: bytes) -> None:
    with pytest.raises(ClusterError, match="malformed handshake: "):
        decode_hello(payload)


def test_unknown_peer_hello_fields_of_later_versions_are_ignored() -> None:
    later = b'{"type":"founder","protocol":[1,7],"disk":"d","address":"a:1","cluster":["a:1"],"mood":{"good":true}}'
    assert decode_hello(later) == BootstrapRequest(protocol=(1, 7), disk="d", address="a:1", cluster=("a:1",))
