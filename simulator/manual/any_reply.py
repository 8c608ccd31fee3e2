"""The text of a request that may have any type and any fields, and the reading of its reply."""

from collections.abc import Mapping
from typing import Final

import msgspec

from actors.machines.machine import Machine
from messages.descriptions import Outcome, describe_request, outcome_of
from simulator.clients.requests import Request
from simulator.manual.field_types import field_types
from simulator.network.wire import Answer, MalformedError
from util.json_errors import json_error

ADDRESS: Final = ("src", "dst", "leader", "MID")


def request_text(request: Request, machine: Machine | None) -> str:
    """Format a request as the command that sends it."""
    if request.fields is not None:
        return f"send {describe_request(request.fields, _typed_texts(request, machine))}"
    if request.expected is not None:
        return describe_request(
            {"type": "cas", "key": request.key, "expected": request.expected, "value": request.value}
        )
    value = {"value": request.value} if request.kind == "put" else {}
    return describe_request({"type": request.kind, "key": request.key} | value)


def _typed_texts(request: Request, machine: Machine | None) -> dict[str, str | None]:
    if machine is None or (known := machine.requests.get(request.key)) is None:
        return {}
    types, given = field_types(known.cls), msgspec.json.decode(request.value)
    return {name: types[name].text(value) for name, value in given.items() if name in types}


def reply_fields(payload: bytes) -> dict[str, object]:
    """Decode a reply whose header is valid, or raise `MalformedError`."""
    try:
        return msgspec.json.decode(payload, type=dict[str, object])
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedError(f"is no answer: {json_error(payload, error)}") from None


def reply_text(fields: Mapping[str, object], request: Request) -> str:
    """Format the outcome in a reply. It is empty for a redirect and a bare `fail`, which the client explains itself."""
    outcome = outcome_of(fields, of_machine=request.is_for_machine)
    return "" if outcome.kind == "redirect" or outcome == Outcome("fail") else str(outcome)


def as_answer(fields: Mapping[str, object]) -> Answer:
    """Reduce a reply to what the client acts on. Each type but `redirect` and `fail` completes the request."""
    mid, leader = str(fields["MID"]), str(fields["leader"])
    if fields["type"] == "redirect":
        return Answer(type="redirect", mid=mid, leader=leader)
    if fields["type"] == "fail":
        return Answer(type="fail", mid=mid, leader=leader)
    return Answer(type="ok", mid=mid, leader=leader, value=str(fields.get("value", "")), result=fields.get("result"))
