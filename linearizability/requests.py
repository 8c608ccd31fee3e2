"""The checker's inputs: client requests with their replies, and the interface of a store's model.

A model is the sequential specification of a store with one copy of the data. This one describes counters:

    class Counters:
        initial = 0

        def action(self, request: Request) -> Action:
            def step(values: Values) -> Values | None:
                (count,) = values
                return (count + 1,) if request.returned_at is None or request.answered == count + 1 else None

            return Action(keys=(request.asked[1],), step=step)
"""

from collections.abc import Callable, Hashable
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, Literal, Protocol, TypeAlias

Values: TypeAlias = tuple[Any, ...]
"""The values of a request's keys, in the order of `Action.keys`. They are hashable, and opaque to the search."""


class _Nothing(Enum):
    KNOWN = "anything"


ANYTHING: Final = _Nothing.KNOWN
"""The placeholder for a key's value when it is unknown."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """One atomic client request (`asked`: a command or a transaction), with its reply (`answered`) and its times.

    Times are seconds on a common clock. If `returned_at` is None, the outcome is unknown: the request may take effect
    at any time after its invocation, or never, and `answered` is ignored. A request whose reply shows that it had no
    effect is left out of a history.
    """

    client: str
    asked: tuple[Hashable, ...]
    answered: Hashable = None
    invoked_at: float
    returned_at: float | None

    def __post_init__(self) -> None:
        """Raise ValueError if the request returns before it is invoked, or if a time is NaN."""
        returned_at = self.invoked_at if self.returned_at is None else self.returned_at
        if not returned_at >= self.invoked_at:
            raise ValueError(
                f"{self.asked!r:.80} of client {self.client} returned at {self.returned_at} s, "
                f"but was invoked at {self.invoked_at} s"
            )


@dataclass(frozen=True, slots=True, kw_only=True)
class Action:
    """The effect of one request on its keys (at least one). It must depend on no other state.

    `step` maps their old values to the new ones, or to None if the old values contradict the reply. The other fields
    are hints, which affect the speed of the check and the size of a counterexample, but never the verdict:

    - `only_reads`: a request with this reply has changed nothing.
    - `is_by_key`: each key's new value depends only on the request, the reply and its own old value. `step` must also
      accept `ANYTHING` as a value, and then return None only if no value fits the reply.
    - `same_as`: equal for requests with the same effect; by default, the request and its reply.
    - `register`: the equivalent get or put on a register that initially holds "", if there is one.
    """

    keys: tuple[str, ...]
    step: Callable[[Values], Values | None]
    only_reads: bool = False
    is_by_key: bool = False
    same_as: Hashable = None
    register: tuple[Literal["get", "put"], str] | None = None


class Model(Protocol):
    """The sequential specification of a store with one copy of the data."""

    @property
    def initial(self) -> Hashable:
        """The initial value of every key."""

    def action(self, request: Request) -> Action:
        """Return the effect of `request`; raises ValueError if the model does not support it."""
