"""The model of one key for the linearizability check: a register with get, put and compare-and-set."""

from typing import Final, Literal, NamedTuple

from linearizability import Action, Request
from linearizability.requests import Values


class Step(NamedTuple):
    """The values that a request has found in a key and written to it. The empty string stands for an absent key."""

    test: Literal["", "is", "is not"] = ""
    found: str = ""
    written: str | None = None


class Register:
    """The model for requests whose `asked` is a key and a `Step`."""

    initial: Final = ""

    def action(self, request: Request) -> Action:
        """Return the effect of a request."""
        key, asked = request.asked
        assert isinstance(key, str)
        assert isinstance(asked, Step)

        def step(values: Values) -> Values | None:
            if asked.test and (values[0] == asked.found) != (asked.test == "is"):
                return values if request.returned_at is None else None
            return values if asked.written is None else (asked.written,)

        return Action(keys=(key,), step=step, only_reads=asked.written is None)
