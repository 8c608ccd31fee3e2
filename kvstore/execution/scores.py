"""The scores of sorted sets: floating-point numbers of 64 bits, as C reads and writes them."""

import math
import re
from typing import Final, NamedTuple

from kvstore.execution.errors import CommandError
from kvstore.resp import replies
from kvstore.resp.replies import Protocol

_DECIMAL: Final = re.compile(r"[+-]?(?P<digits>[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?")
_HEXADECIMAL: Final = re.compile(
    r"[+-]?0[xX](?P<digits>[0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP][+-]?[0-9]+)?"
)
_INFINITE: Final = re.compile(r"(?P<sign>[+-]?)(?:inf|infinity)", re.IGNORECASE | re.ASCII)
_SPACE: Final = " \t\n\v\f\r"

NOT_A_FLOAT: Final = "ERR value is not a valid float"
NOT_A_BOUND: Final = "ERR min or max is not a float"


class Bound(NamedTuple):
    """One end of a range of scores; one that `is_open` does not belong to it."""

    score: float
    is_open: bool


def _read(text: str) -> tuple[float, bool] | None:
    """The number that a text is, and whether no number of 64 bits comes near it; None when it is no number."""
    if infinite := _INFINITE.fullmatch(text):
        return (-math.inf if infinite["sign"] == "-" else math.inf), False
    if found := _DECIMAL.fullmatch(text):
        number = float(text)
    elif found := _HEXADECIMAL.fullmatch(text):
        try:
            number = float.fromhex(text)
        except OverflowError:
            number = -math.inf if text[0] == "-" else math.inf
    else:
        return None
    is_lost = math.isinf(number) or (number == 0 and found["digits"].strip("0.") != "")
    return number + 0.0, is_lost  # there is one zero, not two


def score(text: str, refusal: str = NOT_A_FLOAT) -> float:
    """An argument that must be a score."""
    found = _read(text)
    if found is None or found[1]:
        raise CommandError(refusal)
    return found[0]


def bound(text: str) -> Bound:
    """An argument that must be an end of a range: `1.5`, or `(1.5`; C takes nothing for zero."""
    text = text.partition("\0")[0]
    number = text.removeprefix("(").lstrip(_SPACE)
    found = _read(number) if number else (0.0, False)
    if found is None:
        raise CommandError(NOT_A_BOUND)
    return Bound(found[0], text.startswith("("))


def format_score(number: float) -> str:
    """A score as it is recorded and answered: with 17 digits it is read back as it was."""
    return f"{number + 0.0:.17g}"


def answer(text: str, protocol: Protocol) -> str:
    """Answer a score that is written so."""
    return replies.bulk(text) if protocol == 2 else f",{text}\r\n"
