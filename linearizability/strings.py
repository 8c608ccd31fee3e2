"""Models of single Redis string commands: each gives the expected reply and the key's new value.

If a key's value is unknown (`ANYTHING`), it is inferred from the actual reply as far as possible.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from typing import Final, TypeAlias

from linearizability.requests import ANYTHING

Text: TypeAlias = bytes | None
"""The string value of a key, or None if the key does not exist."""
Held: TypeAlias = dict[bytes, object]
"""The value of each key of a request while its commands execute: `Text` or `ANYTHING`."""

_NUMBER = re.compile(rb"0|-?[1-9][0-9]{0,18}")
_NUMBERS = range(-(2**63), 2**63)


class _Answer(Enum):
    ERROR = "error"
    UNKNOWN = "unknown"


ERROR: Final = _Answer.ERROR
"""The error reply to a command that does not fit the key's value, such as INCR of a non-number. Nothing changes."""
UNKNOWN: Final = _Answer.UNKNOWN
"""The placeholder for a reply that was never received."""


class CommandModel:
    """The model of one string command on one key, with the reply that the client received.

    `run` maps the old value to the expected reply and the new value. If the old value is unknown, `recalled` is used:
    the old value that the reply implies. If the reply implies none (`ANYTHING`), the key gets the new value `left`.
    """

    __slots__ = ("answered", "keys", "left", "only_reads", "recalled", "run")

    def __init__(
        self,
        key: bytes,
        answered: object,
        run: Callable[[Text], tuple[object, Text]],
        *,
        recalled: object = ANYTHING,
        left: object = ANYTHING,
        only_reads: bool = False,
    ) -> None:
        self.keys = (key,)
        self.answered = answered
        self.run = run
        self.recalled = recalled
        self.left = left
        self.only_reads = only_reads

    def explains(self, held: Held) -> bool:
        """Apply the command to the values in `held`, and check that the received reply is possible."""
        (key,) = self.keys
        before = held[key]
        if before is ANYTHING:
            before = self.recalled
        if before is ANYTHING:
            held[key] = self.left
            return True
        if not (before is None or isinstance(before, bytes)):
            raise AssertionError("a string command was modelled on a value that is not a string")
        answer, held[key] = self.run(before)
        return self.answered is UNKNOWN or answer == self.answered


@dataclass(frozen=True, slots=True, kw_only=True)
class Count:
    """The model of DEL or EXISTS, whose reply is the number of keys that existed."""

    keys: tuple[bytes, ...]
    deletes: bool
    answered: object

    @property
    def only_reads(self) -> bool:
        """True for EXISTS, and for a DEL that deleted no key."""
        return not self.deletes or self.answered == 0

    def explains(self, held: Held) -> bool:
        """Apply the command to the values in `held`, and check that the received reply is possible."""
        keys = dict.fromkeys(self.keys) if self.deletes else self.keys
        values = [held[key] for key in keys]
        unsure = values.count(ANYTHING)
        there = len(values) - unsure - values.count(None)
        if self.deletes or self.answered == 0:
            held.update(dict.fromkeys(keys))
        return self.answered is UNKNOWN or (isinstance(self.answered, int) and there <= self.answered <= there + unsure)


def get(key: bytes, answered: object) -> CommandModel:
    """Return the model of a GET that received the reply `answered`."""
    return CommandModel(key, answered, lambda old: (old, old), recalled=_text_in(answered), only_reads=True)


def set_to(key: bytes, value: bytes, answered: object, *options: bytes) -> CommandModel:
    """Return the model of a SET with any of the options NX, XX and GET."""
    wanted = {each.upper() for each in options}
    if not wanted <= {b"NX", b"XX", b"GET"} or wanted >= {b"NX", b"XX"}:
        raise ValueError(f"the checker has no model of SET with {b' '.join(options)!r:.80}")
    must_be_new, must_be_there, returns_old = b"NX" in wanted, b"XX" in wanted, b"GET" in wanted

    def run(old: Text) -> tuple[object, Text]:
        writes = not (must_be_new if old is not None else must_be_there)
        return old if returns_old else b"OK" if writes else None, value if writes else old

    recalled: object = ANYTHING
    if returns_old:
        recalled = _text_in(answered)
    elif (must_be_new and answered == b"OK") or (must_be_there and answered is None):
        recalled = None
    surely_writes = not must_be_new and (not must_be_there or answered == b"OK")
    return CommandModel(
        key,
        answered,
        run,
        recalled=recalled,
        left=value if surely_writes else ANYTHING,
        only_reads=_refused(answered, must_be_new=must_be_new, must_be_there=must_be_there, returns_old=returns_old),
    )


def _refused(answered: object, *, must_be_new: bool, must_be_there: bool, returns_old: bool) -> bool:
    """Check whether the reply to a conditional SET shows that nothing was written."""
    if returns_old and must_be_new:
        return isinstance(answered, bytes)
    return (must_be_new or must_be_there) and answered is None


def append(key: bytes, text: bytes, answered: object) -> CommandModel:
    """Return the model of an APPEND that received the reply `answered`."""

    def run(old: Text) -> tuple[object, Text]:
        new = (old or b"") + text
        return len(new), new

    return CommandModel(key, answered, run, recalled=None if answered == len(text) else ANYTHING)


def add(key: bytes, by: int, answered: object) -> CommandModel:
    """Return the model of an INCR, INCRBY, DECR or DECRBY that adds the signed amount `by`."""

    def run(old: Text) -> tuple[object, Text]:
        before = b"0" if old is None else old
        if _NUMBER.fullmatch(before) and int(before) in _NUMBERS and (number := int(before) + by) in _NUMBERS:
            return number, b"%d" % number
        return ERROR, old

    recalled = b"%d" % (answered - by) if isinstance(answered, int) else ANYTHING
    return CommandModel(key, answered, run, recalled=recalled, only_reads=answered is ERROR)


def _text_in(answered: object) -> object:
    """Return the old value that a GET-style reply reveals, or `ANYTHING` if it reveals none."""
    return answered if answered is None or isinstance(answered, bytes) else ANYTHING
