"""The messages between a node and its worker process: MessagePack with a length prefix, over a socket pair."""

import socket
from typing import Final, TypeAlias

import msgspec

from kvstore.objects import Found, MethodCall, MethodResult, Read

_RECEIVE_BYTES: Final = 1 << 16
_PREFIX_BYTES: Final = 8


class Loaded(msgspec.Struct, array_like=True, tag=True):
    """The worker's first message: the digest of each class's code by class name, or why it could not load them."""

    classes: dict[str, str]
    error: str = ""
    sources: bytes = b""
    """From the node's first worker: the imported code, which later workers get on their standard input."""


class Run(msgspec.Struct, array_like=True, tag=True):
    """A call, with the node's ID and the entries that the method will probably read."""

    node: str
    call: MethodCall
    ahead: dict[str, Found]


class Reading(msgspec.Struct, array_like=True, tag=True):
    """A read by the running method."""

    read: Read


class Entries(msgspec.Struct, array_like=True, tag=True):
    """The reply to `Reading`."""

    found: Found


class Finished(msgspec.Struct, array_like=True, tag=True):
    """The end of a call."""

    result: MethodResult


Message: TypeAlias = Loaded | Run | Reading | Entries | Finished
_decoder: Final[msgspec.msgpack.Decoder[Message]] = msgspec.msgpack.Decoder(Message)
_encoder: Final = msgspec.msgpack.Encoder()


def frame_of(message: Message) -> bytes:
    """Encode a message for the socket."""
    body = _encoder.encode(message)
    return len(body).to_bytes(_PREFIX_BYTES) + body


class Receiver:
    """The reader of one end of the socket. The ends alternate, so at most one message is in transit."""

    def __init__(self, stream: socket.socket) -> None:
        self._stream: Final = stream
        self._buffer = bytearray()

    def receive_some(self) -> Message | None:
        """Read once, and return the message if it is complete. Raises OSError, also at the end of the stream."""
        if not (data := self._stream.recv(_RECEIVE_BYTES)):
            raise ConnectionResetError
        self._buffer += data
        if len(self._buffer) < _PREFIX_BYTES + int.from_bytes(self._buffer[:_PREFIX_BYTES]):
            return None
        frame, self._buffer = self._buffer, bytearray()
        return _decoder.decode(memoryview(frame)[_PREFIX_BYTES:])
