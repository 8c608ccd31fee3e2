"""The text of a request that may have any type and any fields, and the reading of its reply."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

import msgspec

from simulator.clients.requests import Request
from simulator.network.wire import Answer, MalformedError
from util.json_errors import json_error

ADDRESS: Final = ("src", "dst", "leader", "MID")


def words_of(request: Request) -> Iterator[str]:
    """Yield the arguments with which `send` sends a request that has `fields`."""
    fields = msgspec.json.decode(request.value) if request.is_for_machine else dict(request.fields or {})
    yield request.key if request.is_for_machine else str(fields.pop("type"))
    for name, value in fields.items():
        yield f"{name}={value}" if isinstance(value, str) else f"{name}:={msgspec.json.encode(value).decode()}"


def reply_fields(payload: bytes) -> dict[str, object]:
    """Decode a reply whose header is valid, or raise `MalformedError`."""
    try:
        return msgspec.json.decode(payload, type=dict[str, object])
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedError(f"is no answer: {json_error(payload, error)}") from None


def reply_text(fields: Mapping[str, object], request: Request) -> str:
    """Format a reply as JSON, without the fields that address it. That of a machine is its outcome, or the reason."""
    if request.is_for_machine and "reason" in fields:
        return f"`fail`: {fields['reason']}"
    if request.is_for_machine and fields["type"] == "ok":
        with suppress(msgspec.DecodeError):
            return msgspec.json.format(str(fields.get("result", fields.get("value"))), indent=0)
    content = {name: value for name, value in fields.items() if name not in ADDRESS}
    return msgspec.json.format(msgspec.json.encode(content), indent=0).decode()


def as_answer(fields: Mapping[str, object]) -> Answer:
    """Reduce a reply to what the client acts on. Each type but `redirect` and `fail` completes the request."""
    mid, leader = str(fields["MID"]), str(fields["leader"])
    if fields["type"] == "redirect":
        return Answer(type="redirect", mid=mid, leader=leader)
    if fields["type"] == "fail":
        return Answer(type="fail", mid=mid, leader=leader)
    return Answer(type="ok", mid=mid, leader=leader, value=str(fields.get("value", "")), result=fields.get("result"))
