"""The messages between a node and its worker process: MessagePack with a length prefix, over a socket pair."""

import socket
from typing import Final, TypeAlias

import msgspec

from protocol.objects import Found, MethodCall, MethodResult, Read

_RECEIVE_BYTES: Final = 1 << 16
_PREFIX_BYTES: Final = 8


class Loaded(msgspec.Struct, array_like=True, tag=True):
    """The worker's first message: the digest of each class's code by class name, or why it could not load them."""

    classes: dict[str, str]
    error: str = ""
    sources: bytes = b""
    """From the node's first worker: the imported code, which later workers get on their standard input."""


class Run(msgspec.Struct, array_like=True, tag=True):
    """Calls to run in order, with the node's ID and the entries that the methods will probably read."""

    node: str
    calls: list[MethodCall]
    ahead: dict[str, dict[str, Found]]
    """The entries by the key of their object, and by the field of their hash."""


class Reading(msgspec.Struct, array_like=True, tag=True):
    """A read by the running method."""

    read: Read


class Entries(msgspec.Struct, array_like=True, tag=True):
    """The reply to `Reading`."""

    found: Found


class Restarted(msgspec.Struct, array_like=True, tag=True):
    """The notice that the running call starts again, because a nested command has raised."""


class Warned(msgspec.Struct, array_like=True, tag=True):
    """A warning about the running call, for the node's log."""

    text: str


class Finished(msgspec.Struct, array_like=True, tag=True):
    """The end of a call. The worker may leave out the remaining calls of the `Run`."""

    result: MethodResult
    is_last: bool


Message: TypeAlias = Loaded | Run | Reading | Entries | Restarted | Warned | Finished
_decoder: Final[msgspec.msgpack.Decoder[Message]] = msgspec.msgpack.Decoder(Message)
_encoder: Final = msgspec.msgpack.Encoder()


def frame_of(message: Message) -> bytes:
    """Encode a message for the socket."""
    body = _encoder.encode(message)
    return len(body).to_bytes(_PREFIX_BYTES) + body


class Receiver:
    """The reader of one end of the socket."""

    def __init__(self, stream: socket.socket) -> None:
        self._stream: Final = stream
        self._buffer: Final = bytearray()

    def receive_some(self) -> Message | None:
        """Return the next message, if one read completes it. Raises OSError, also at the end of the stream."""
        buffer = self._buffer
        if len(buffer) < (end := _PREFIX_BYTES + int.from_bytes(buffer[:_PREFIX_BYTES])):
            if not (data := self._stream.recv(_RECEIVE_BYTES)):
                raise ConnectionResetError
            buffer += data
            if len(buffer) < (end := _PREFIX_BYTES + int.from_bytes(buffer[:_PREFIX_BYTES])):
                return None
        body = buffer[_PREFIX_BYTES:end]
        del buffer[:end]
        return _decoder.decode(body)
