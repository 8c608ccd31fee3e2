"""The text of a client's request and of its outcome, for the key-value map and for a user's machine.

The timeline, the pages and `play` all use it. A message is given as the fields of its JSON, and may be malformed.
"""

import shlex
from collections.abc import Iterator, Mapping
from typing import Final, Literal, NamedTuple, TypeAlias

from msgspec import DecodeError, Raw, json

from messages.ids import NOBODY

Fields: TypeAlias = Mapping[str, object]
OutcomeKind: TypeAlias = Literal["ok", "refused", "error", "redirect", "fail"]

MACHINE_TYPES: Final = ("command", "query")
"""The values of `type` in the requests for a user's machine."""

_MAP_ARGUMENTS: Final = {"get": ["key"], "put": ["key", "value"], "cas": ["key", "expected", "value"]}
_ENVELOPE: Final = frozenset({"src", "dst", "leader", "MID", "type"})
_REPLY_ENVELOPE: Final = _ENVELOPE | {"index", "clock", "crc"}


class Outcome(NamedTuple):
    """The outcome of a request. `refused` is a machine's ValueError, and `error` any other exception."""

    kind: OutcomeKind
    detail: str = ""
    """For `ok`, the result as JSON, if there is one. For `redirect`, the leader. Else the reason, if there is one."""

    def __str__(self) -> str:
        """Return `ok`, `ok "Ann"`, `refused: ann has it`, `error: KeyError('a')`, `redirect to 0001` or `fail`."""
        separator = {"ok": " ", "redirect": " to "}.get(self.kind, ": ")
        return f"{self.kind}{separator}{self.detail}" if self.detail else self.kind


def describe_request(request: Fields, typed: Mapping[str, str | None] | None = None) -> str:
    """Return a request as it is typed in `play`, without `send`: `put fruit 'a pear'`, `Acquire lock=door n:=2`.

    `typed` has the text of each argument whose type is known, or None if only JSON can express its value.
    """
    return " ".join(map(_quoted, request_words(request, typed)))


def request_words(request: Fields, typed: Mapping[str, str | None] | None = None) -> Iterator[str]:
    """Yield the name of a request, and then its arguments, without quotes."""
    kind = str(request.get("type"))
    arguments = {name: value for name, value in request.items() if name not in _ENVELOPE and name != "since"}
    if sorted(arguments) == sorted(names := _MAP_ARGUMENTS.get(kind, [])) and all(map(_is_text, arguments.values())):
        yield from (kind, *(str(arguments[name]) for name in names))
        return
    if kind in MACHINE_TYPES and (given := _members(request.get("arguments", "{}"))) is not None:
        kind, texts = str(request.get("name")), given
    else:
        texts = {name: json.encode(value).decode() for name, value in arguments.items()}
    yield kind
    for name, text in texts.items():
        plain = (typed or {}).get(name, json.decode(text) if text.startswith('"') else None)
        yield f"{name}:={text}" if plain is None else f"{name}={plain}"


def outcome_of(reply: Fields, *, of_machine: bool) -> Outcome:
    """Return the outcome in a reply. Only the request tells whether it is `of_machine`: a map may hold any text."""
    match reply.get("type"):
        case "redirect":
            return Outcome("redirect", "nobody" if reply.get("leader") == NOBODY else str(reply.get("leader")))
        case "fail":
            return Outcome("fail", str(reply.get("reason", "")))
        case kind:
            said = {name: value for name, value in reply.items() if name not in _REPLY_ENVELOPE}
    if kind != "ok" or said.keys() - {"result", "value"} or len(said) > 1:  # of an operation that a user has added
        return Outcome("ok", _json(said if kind == "ok" else {"type": kind} | said))
    if not said:
        return Outcome("ok")
    (value,) = said.values()
    return machine_outcome(value) if of_machine else Outcome("ok", _json(value))


def machine_outcome(outcome: object) -> Outcome:
    """Return what the JSON text of a machine's outcome says. Anything else is quoted as a result."""
    match list((_members(outcome) or {}).items()):
        case [("result", text)]:
            return Outcome("ok", json.format(text, indent=0))
        case [("refused", text)]:
            return Outcome("refused", str(json.decode(text)))
        case [("error", text)]:
            return Outcome("error", str(json.decode(text)))
        case _:
            return Outcome("ok", _json(outcome))


def _members(text: object) -> dict[str, str] | None:
    """Return the JSON of each member of the JSON object in `text`, or None if that is something else."""
    try:
        json.decode(str(text))  # `Raw` alone lets a lone surrogate or a huge number pass
        return {name: bytes(raw).decode() for name, raw in json.decode(str(text), type=dict[str, Raw]).items()}
    except DecodeError, RecursionError, ValueError:
        return None


def _is_text(value: object) -> bool:
    return isinstance(value, str)


def _json(value: object) -> str:
    return json.format(json.encode(value), indent=0).decode()


def _quoted(word: str) -> str:
    """Quote a word for `shlex.split`. Unlike `shlex.quote`, leave the letters of all languages as they are."""
    return word if word and not any(each.isspace() or each in "'\"\\#" for each in word) else shlex.quote(word)
