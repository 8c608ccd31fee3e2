"""The time for which a command may block in the server, which a client adds to its timeout."""

import math
from collections.abc import Sequence
from typing import Final

SUBSCRIBING: Final = frozenset({"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR"})

_SECONDS_AT: Final = {
    **dict.fromkeys(("BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BZPOPMIN", "BZPOPMAX"), -1),
    **dict.fromkeys(("BLMPOP", "BZMPOP"), 1),
}
_OPTIONS_FROM: Final = {"XREAD": 1, "XREADGROUP": 1, "CHANGES": 2}
_OPTION_WORDS: Final = {"GROUP": 3, "COUNT": 2, "PREFIX": 2}


def text_of(word: object) -> str:
    """Return a word of a command as text in upper case."""
    return (bytes(word).decode("latin-1") if isinstance(word, bytes | memoryview) else str(word)).upper()


def blocking_s(command: Sequence[object]) -> float:
    """Return the seconds for which `command` may block: 0 for an ordinary or invalid one, infinity for no limit."""
    name = text_of(command[0])
    try:
        if name in _SECONDS_AT:
            return _seconds(command[_SECONDS_AT[name]])
        if name in {"WAIT", "WAITAOF"}:
            return _seconds(command[-1]) / 1000
        if name in _OPTIONS_FROM:
            return _block_option_s(command, _OPTIONS_FROM[name])
    except (IndexError, ValueError):
        pass  # the server replies with an error at once
    return 0


def _block_option_s(command: Sequence[object], position: int) -> float:
    while (option := text_of(command[position])) != "STREAMS":
        if option == "BLOCK":
            return _seconds(command[position + 1]) / 1000
        position += _OPTION_WORDS.get(option, 1)
    return 0


def _seconds(word: object) -> float:
    number = float(text_of(word))
    return math.inf if number == 0 else max(0, number)
