"""Detection of unknown and duplicate keys in a configuration file, which typed decoding does not report."""

from __future__ import annotations

import json
from collections import Counter
from typing import Final

from simulator.scenarios.config import Config
from util.arguments import closest

_SHOWN_FIELDS: Final = 10
_SHOWN_CHARACTERS: Final = 40


class RepeatedKeyError(Exception):
    """A key occurs twice in one JSON object; `key` is shortened and escaped for display."""

    def __init__(self, key: str) -> None:
        super().__init__(key)
        self.key = _shown(key)


def ignored_fields(text: str) -> tuple[str, ...]:
    """Return the unknown top-level fields for display, each with a spelling suggestion if there is one.

    `text` is a JSON object. Raises `RepeatedKeyError` if any object in it has a duplicate key, and `RecursionError` if
    it is nested too deeply.
    """
    fields = json.loads(text, object_pairs_hook=_once, parse_int=str, parse_float=str)
    unknown = [field for field in fields if field not in Config.__struct_fields__]
    shown = tuple(_remark(field) for field in unknown[:_SHOWN_FIELDS])
    return (*shown, f"{len(unknown) - _SHOWN_FIELDS} more fields") if len(unknown) > _SHOWN_FIELDS else shown


def _once(pairs: list[tuple[str, object]]) -> dict[str, object]:
    """Build a dict from the pairs of a JSON object; raises `RepeatedKeyError` on a duplicate key."""
    for key, count in Counter(key for key, _ in pairs).items():
        if count > 1:
            raise RepeatedKeyError(key)
    return dict(pairs)


def _remark(field: str) -> str:
    near = closest(field, Config.__struct_fields__)
    return f"`{_shown(field)}`" + (f"; did you mean `{near}`?" if near else "")


def _shown(key: str) -> str:
    """Escape and shorten an arbitrary key, so that it fits on one line."""
    return repr(key[:_SHOWN_CHARACTERS])[1:-1] + ("..." if len(key) > _SHOWN_CHARACTERS else "")
