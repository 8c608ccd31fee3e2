"""Maelstrom's messages, and their translation to and from the simulator protocol, in which the trail records them."""

from collections.abc import Sequence
from typing import Final

import msgspec

from simulator.grading.history import Request
from simulator.network.wire import MalformedError
from simulator.scenarios.ids import NodeId
from util.json_errors import unpaired_surrogate

INIT_CLIENT: Final = NodeId("c0")
_KEY_DOES_NOT_EXIST: Final = 20
_DEFINITE: Final = (1, 10, 11, 12, 14, 20, 21, 22, 30)
"""The error codes that promise that a request never takes effect. Any other code, or none, leaves that open."""
_SUCCESSES: Final = ("read_ok", "write_ok", "cas_ok")


class Line(msgspec.Struct, frozen=True):
    """One line of a node's input or output."""

    src: str
    dest: str
    body: msgspec.Raw


class Reply(msgspec.Struct, frozen=True):
    """The body of a message to a client."""

    type: str
    in_reply_to: int
    code: object = None
    """An error's code. Maelstrom's Go library omits it if it is 0."""
    value: object = None

    @property
    def definite_error(self) -> int | None:
        """The code, if this is a definite error."""
        return next((code for code in _DEFINITE if self.type == "error" and self.code == code), None)

    def is_for_other_type(self, request: Request) -> bool:
        """Return True if this reports the success of another type of request."""
        return self.type in _SUCCESSES and self.type != f"{request_type(request)}_ok"


class _Translated(msgspec.Struct, frozen=True):
    body: Reply


class Envelope(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A message between nodes in the simulator protocol. `leader` is inferred, and `type` and `term` are copies."""

    src: str
    dst: str
    leader: str
    type: str
    term: int | None = None
    on_behalf_of: str = ""
    """The message's own `src` if that is not its sender, as when a node forwards a client's request unchanged."""
    body: msgspec.Raw


_line: Final = msgspec.json.Decoder(Line).decode
_reply: Final = msgspec.json.Decoder(Reply).decode
_object: Final = msgspec.json.Decoder(dict[str, object]).decode
_envelope: Final = msgspec.json.Decoder(Envelope).decode
encode: Final = msgspec.json.Encoder().encode


def read_line(text: bytes) -> tuple[Line, dict[str, object]]:
    """Decode a line of a node's stdout and its body, or raise `MalformedError`."""
    try:
        line = _line(text)
        return line, _object(line.body)
    except msgspec.ValidationError as error:
        raise MalformedError(f"is not an object with 'src', 'dest' and an object as 'body': {error}") from None
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        if text.lstrip().startswith(b"{") and "trailing characters" in str(error):
            raise MalformedError(
                f"goes on after its first message; end each message with a newline ({error})"
            ) from None
        if cause := unpaired_surrogate(text):
            raise MalformedError(f"is not JSON: {cause}") from None
        raise MalformedError("is not JSON; print one message per line, and everything else to stderr") from None


def read_reply(line: Line) -> Reply:
    """Decode the body of a message to a client, or raise `MalformedError`."""
    try:
        return _reply(line.body)
    except msgspec.DecodeError as error:
        raise MalformedError(f"is not a valid reply to a client: {error}") from None


def original_reply(translated: bytes) -> Reply:
    """Return the body of a reply that has been translated into the simulator protocol."""
    return msgspec.json.decode(translated, type=_Translated).body


def init_line(name: NodeId, names: Sequence[NodeId]) -> bytes:
    """Return a node's first input."""
    body = {"type": "init", "msg_id": 1, "node_id": name, "node_ids": names}
    return encode({"src": INIT_CLIENT, "dest": name, "body": body})


def with_id(line: bytes, number: int) -> bytes:
    """Add the field `id`. Maelstrom does not document it, but sends it in every line, so a node may require it."""
    return b'{"id":%d,%b' % (number, line.removeprefix(b"{"))


def request_line(request: Request) -> bytes:
    """Encode a request. Keys and values are integers, as in Maelstrom's own tests."""
    body: dict[str, object] = {"type": request_type(request), "msg_id": request.number, "key": int(request.key)}
    if request.expected is not None:
        body |= {"from": int(request.expected), "to": int(request.value)}
    elif request.kind == "put":
        body["value"] = int(request.value)
    return encode({"src": request.client, "dest": request.replica, "body": body})


def request_type(request: Request) -> str:
    """Return Maelstrom's name for a request."""
    if request.expected is not None:
        return "cas"
    return "write" if request.kind == "put" else "read"


def unwrapped(envelope: bytes) -> tuple[Envelope, bytes]:
    """Return a message between nodes, and the line that its receiver gets."""
    found = _envelope(envelope)
    return found, encode(Line(found.on_behalf_of or found.src, found.dst, found.body))


def answer_fields(reply: Reply, request: Request) -> dict[str, object]:
    """Return the `type` and `value` of a reply in the simulator protocol, or raise `MalformedError`."""
    wanted = f"{request_type(request)}_ok"
    if reply.type == wanted:
        return {"type": "ok", "value": _text(reply.value)} if request.kind == "get" else {"type": "ok"}
    if reply.is_for_other_type(request):
        return {"type": "fail", "value": reply.type}
    if reply.type != "error":
        raise MalformedError(f"replies to a {request_type(request)} with neither '{wanted}' nor an 'error'")
    if request.kind == "get" and reply.code == _KEY_DOES_NOT_EXIST:
        return {"type": "ok", "value": ""}
    return {"type": "fail", "value": "error" if reply.code is None else f"error {_text(reply.code)}"}


def _text(value: object) -> str:
    """Return a value that was read as text. Some languages turn every JSON number into a float."""
    if value is None:
        return ""
    return encode(int(value) if isinstance(value, float) and value.is_integer() else value).decode()
