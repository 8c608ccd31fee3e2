"""Error messages for malformed JSON: the line number and, for common mistakes, the cause."""

from __future__ import annotations

import re
from typing import Final

_BYTE: Final = re.compile(r" \(byte (?P<offset>\d+)\)$")
_SHOWN_CHARACTERS: Final = 20
_CAUSES: Final = (
    (re.compile(r"//|/\*|#"), "has a comment, which JSON does not allow"),
    (re.compile(r"```|~~~"), "is Markdown around the configuration"),
    (re.compile("['\u2018-\u201f\u00ab\u00bb]"), 'has quotation marks other than "'),
    (re.compile(r"(?i:nan|infinity|none|null|true|false|undefined)\b"), "has `{}`, which is not a JSON value"),
)


def cause_of(text: str, error: str) -> str:
    """Return the explanation that follows 'the file is not JSON', given a decoder error with a byte offset."""
    if not text.strip():
        return "it is empty"
    reason = error.removeprefix("JSON is malformed: ")
    if (place := _BYTE.search(reason)) is None:  # the input is truncated
        return reason[:1].lower() + reason[1:]
    content = text.encode()
    before = content[: int(place["offset"])].decode(errors="ignore")
    behind = text[len(before) :]
    if reason.startswith("trailing comma"):
        return f"line {_line(before.rstrip())} has a trailing comma"
    for pattern, cause in _CAUSES:
        if found := pattern.match(behind):
            return f"line {_line(before)} {cause.format(found[0])}"
    at = f", at `{shown}`" if (shown := behind[:_SHOWN_CHARACTERS].partition("\n")[0].strip()) else ""
    return f"{_BYTE.sub('', reason)} in line {_line(before)}{at}"


def _line(before: str) -> int:
    """Return the number of the line in which the text `before` ends."""
    return before.count("\n") + 1
