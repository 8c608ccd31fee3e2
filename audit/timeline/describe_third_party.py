"""Short descriptions of arbitrary JSON messages of third-party replicas: the term, then as many fields as fit."""

from collections.abc import Iterator
from typing import Final

import msgspec

from audit.reading.network.carried import Carried
from trail.network.fields import is_term

_WIDTH: Final = 100
"""Maximum width of a message description, in characters. `--json` and the HTML page show the full message."""

_TEXT_SHOWN: Final = 12
_PLAIN: Final = frozenset({"src", "dst", "type", "leader", "crc", "MID", "key", "value"})

_LAST: Final = frozenset({"msg_id", "in_reply_to"})
_NESTING_MAX: Final = 3

_fields: Final = msgspec.json.Decoder(dict[str, object]).decode


def describe_observed(message: Carried, *, is_sent: bool) -> str:
    """Describe a message that the simulator observed: its fields, its peer, and why it was lost or incorrect."""
    other = f"→ {message.dst}" if is_sent else f"← {message.src}"
    lost = f", lost: {message.lost}" if message.lost and is_sent else ""
    verdict = f"  {message.verdict}" if message.verdict else ""
    again = f" again, first {message.first}" if message.first and message.first != message.mid else ""
    return f"{_said(message)}{again} {other}{lost}{verdict}".lstrip()


def _said(message: Carried) -> str:
    try:
        fields = _fields(message.message)
    except msgspec.MsgspecError, ValueError, RecursionError:
        return _cut(bytes(message.message).decode(errors="replace"), _WIDTH)
    words, room = list[str](), _WIDTH
    for word in _words(message, _unwrapped(fields)):
        if len(word) > room:
            words.append("…")
            break
        words.append(word)
        room -= len(word) + 1
    return " ".join(words)


def _unwrapped(fields: dict[str, object]) -> dict[str, object]:
    """Put the fields of a Maelstrom `body` in its place, and those of a message that is the body's only object."""
    name = "body"
    for _ in range(_NESTING_MAX):
        if not isinstance(inner := fields.get(name), dict):
            break
        fields = {key: value for key, value in fields.items() if key != name} | inner
        content = inner.keys() - _LAST - _PLAIN
        name = content.pop() if len(content) == 1 else "body"
    return fields


def _words(message: Carried, fields: dict[str, object]) -> Iterator[str]:
    """Yield a message's fields in display order: term, request fields, scalars, and finally lists and objects."""
    if message.term is not None:
        yield f"t{message.term}"
    if "MID" in fields:
        yield _shown(fields["MID"], _WIDTH)
    yield from (f"{name} {_shown(fields[name])}" for name in ("key", "value") if name in fields)
    if message.type == "redirect":
        yield f"to {'nobody' if fields.get('leader') == 'FFFF' else _shown(fields.get('leader'))}"
    shown = _PLAIN | {name for name, value in fields.items() if is_term(name) and str(value) == str(message.term)}
    others = [(name, value) for name, value in fields.items() if name not in shown]
    for name, value in sorted(others, key=lambda other: (other[0] in _LAST, isinstance(other[1], list | dict))):
        yield f"{_cut(name, _TEXT_SHOWN * 2)} {_shown(value)}"


def _shown(value: object, width: int = _TEXT_SHOWN) -> str:
    """Format a JSON value briefly: strings are truncated, lists show their length and objects their first level."""
    match value:
        case str():
            return _cut(value, width) if value and " " not in value else repr(_cut(value, width))
        case list():
            return f"[{len(value)}]" if len(value) != 1 else f"[{_shown(value[0])}]"
        case dict():
            inner = " ".join(f"{_cut(str(name), _TEXT_SHOWN)} {_inner(each)}" for name, each in value.items())
            return f"{{{_cut(inner, _WIDTH // 2)}}}"
        case _:
            return _cut(msgspec.json.encode(value).decode(), width * 2)


def _inner(value: object) -> str:
    """Format a value inside an object, replacing nested lists and objects with an ellipsis to bound the depth."""
    return "…" if isinstance(value, dict | list) else _shown(value)


def _cut(text: str, width: int) -> str:
    return text if len(text) <= width else f"{text[: width - 1]}…"
