"""The requests of the command `send`, which may have any type and any fields, and their replies."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import msgspec

from simulator.clients.requests import Content
from simulator.network.wire import Answer, MalformedError
from simulator.play.language import CommandError, usage
from util.json_errors import json_error

_ADDRESS: Final = ("src", "dst", "leader", "MID")
_DEPTH_MAX: Final = 100
"""Maximum number of opening brackets in a JSON value, so that no reader of the trail runs out of stack."""


def content_of(kind: str, words: Sequence[str]) -> Content:
    """Parse the words FIELD=TEXT and FIELD:=JSON. Raises `CommandError`."""
    fields: dict[str, object] = {"type": kind}
    for word in words:
        left, sign, text = word.partition("=")
        name = left.removesuffix(":")
        if not (sign and name):
            raise CommandError(f"{word!r} is not FIELD=TEXT. {usage('send')}")
        if name in fields or name in _ADDRESS:
            raise CommandError(f"The request already has the field {name!r}.")
        fields[name] = text if name == left else _decoded(name, text)
    if not kind or "=" in kind:
        raise CommandError(usage("send"))
    key = fields.get("key")
    return Content("put", key if isinstance(key, str) else "", fields=fields)


def _decoded(name: str, text: str) -> object:
    if text.count("[") + text.count("{") > _DEPTH_MAX:
        raise CommandError(f"The value of {name!r} has more than {_DEPTH_MAX} arrays and objects.")
    try:
        return msgspec.json.decode(text)
    except msgspec.DecodeError as error:
        advice = "Put JSON with double quotes inside single quotes."
        raise CommandError(f"The value of {name!r} is not JSON: {json_error(text, error)}. {advice}") from None


def words_of(fields: Mapping[str, object]) -> Iterator[str]:
    """Yield the arguments with which `send` sends these fields."""
    for name, value in fields.items():
        if name == "type":
            yield str(value)
        else:
            yield f"{name}={value}" if isinstance(value, str) else f"{name}:={msgspec.json.encode(value).decode()}"


def reply_fields(payload: bytes) -> dict[str, object]:
    """Decode a reply whose header is valid, or raise `MalformedError`."""
    try:
        return msgspec.json.decode(payload, type=dict[str, object])
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedError(f"is no answer: {json_error(payload, error)}") from None


def reply_text(fields: Mapping[str, object]) -> str:
    """Format a reply as JSON, without the fields that address it."""
    content = {name: value for name, value in fields.items() if name not in _ADDRESS}
    return msgspec.json.format(msgspec.json.encode(content), indent=0).decode()


def as_answer(fields: Mapping[str, object]) -> Answer:
    """Reduce a reply to what the client acts on. Each type but `redirect` and `fail` completes the request."""
    mid, leader = str(fields["MID"]), str(fields["leader"])
    if fields["type"] == "redirect":
        return Answer(type="redirect", mid=mid, leader=leader)
    return Answer(type="fail" if fields["type"] == "fail" else "ok", mid=mid, leader=leader)
