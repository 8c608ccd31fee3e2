"""The search for a linearization of the operations on one register.

The algorithm is Wing & Gong's (1993): place an operation that no other has to precede, continue, and backtrack at a
dead end. Lowe's (2017) memoization avoids visiting a state twice. Four more rules are sound for a register, and make
histories with distinct written values fast to accept or reject:

1. A read of the current value is placed as soon as it is eligible: it changes nothing, so moving it forward is safe.
2. The next operation is then a write. If a read of the current value remains and no remaining write restores that
   value, this branch fails.
3. Among the eligible writes of one value, only the one that returned first is tried, since any other can swap places
   with it. A write with an unknown outcome counts as returning last, and is tried only if an eligible read needs its
   value; otherwise it has no visible effect. If its value is never read, it is dropped at the start.
4. A write is a correct choice if, after it and the reads of rule 1, no read of its value remains. Any valid order of
   the remaining operations stays valid when these are moved to its front, because the rest starts with a write. When no
   choice point is left, the placed operations are forgotten.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

INITIAL_VALUE = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Operation:
    """A client's request. Times are seconds on a common clock; `returned_at` is None if the outcome is unknown.

    `client` sent it at `invoked_at`, with the message ID `mid`. `kind` is the operation on `key`, and `value` is what
    it wrote or read. A `cas` also has `expected` and `result`.
    """

    client: str
    mid: str
    kind: Literal["get", "put", "cas"]
    key: str
    value: str
    invoked_at: float
    returned_at: float | None

    def __post_init__(self) -> None:
        """Raise ValueError if the operation returns before it is invoked, or if these times are NaN."""
        if self.returned_at is not None and not self.returned_at >= self.invoked_at:
            raise ValueError(
                f"operation {self.mid} of client {self.client} returned at {self.returned_at} s, "
                f"but was invoked at {self.invoked_at} s"
            )


def has_linearization(operations: Sequence[Operation]) -> bool:
    """Check whether `operations`, all on one key, are linearizable as a register.

    Every get must have a reply. A put with an unknown outcome may take effect at any time after its invocation, or
    never. If one operation returns at the instant when another is invoked, either may come first.
    """
    return dead_end(operations) is None


def dead_end(operations: Sequence[Operation]) -> float | None:
    """Return None if `operations` are linearizable, otherwise the time in seconds that the search reached.

    All replies before that time can be linearized. The conflicting operations may have started earlier or return later.
    """
    search = _Search(operations)
    return None if search.finds_an_order() else search.reached_at


class _Event:
    """An invocation or a return, in the circular doubly linked list of events that are not placed yet."""

    __slots__ = ("after", "before")

    def __init__(self) -> None:
        self.before: _Event = self
        self.after: _Event = self

    def insert_before(self, other: _Event) -> None:
        self.before, self.after = other.before, other
        self.relink()

    def unlink(self) -> None:
        self.before.after = self.after
        self.after.before = self.before

    def relink(self) -> None:
        """Reinsert this event, which must be the most recently unlinked one."""
        self.before.after = self
        self.after.before = self


class _Call(_Event):
    """The invocation event of an operation. Its return event, `returned`, is not listed if the outcome is unknown."""

    __slots__ = ("is_get", "returned", "returned_at", "value")

    def __init__(self, operation: Operation) -> None:
        super().__init__()
        self.is_get = operation.kind == "get"
        self.value = operation.value
        self.returned_at = math.inf if operation.returned_at is None else operation.returned_at
        self.returned = _Event()

    def lift(self) -> None:
        """Unlink both events, the return first, so that `after` stays valid for an iteration in progress."""
        self.returned.unlink()
        self.unlink()

    def unlift(self) -> None:
        """Undo `lift`: reinsert both events at their old positions."""
        self.relink()
        self.returned.relink()


def _linked(operations: Sequence[Operation]) -> _Event:
    """Link all events in time order, invocations before returns at equal times, and return the list's head."""
    begun = sorted(operations, key=lambda each: each.invoked_at)
    calls = [_Call(operation) for operation in begun]
    returning = sorted((call for call in calls if call.returned_at < math.inf), key=lambda call: call.returned_at)
    returning.reverse()
    head = _Event()
    for operation, call in zip(begun, calls, strict=True):
        while returning and returning[-1].returned_at < operation.invoked_at:
            returning.pop().returned.insert_before(head)
        call.insert_before(head)
    while returning:
        returning.pop().returned.insert_before(head)
    return head


def _state_key(coming: Sequence[_Call]) -> tuple[_Call, ...]:
    """Return the memoization key of the set of remaining operations; it stays short however long the history is.

    `coming` holds the eligible calls; every call invoked after their first return also remains. Unknown-outcome writes
    of one value are placed earliest first (rule 3), so the earliest remaining one identifies the rest.
    """
    left = []
    unknown = set()
    for call in coming:
        if call.returned_at < math.inf:
            left.append(call)
        elif call.value not in unknown:
            unknown.add(call.value)
            left.append(call)
    return tuple(left)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Choice:
    """A backtracking point: the number of operations placed, and the writes not yet tried there, best last."""

    placed: int
    untried: list[_Call]


class _Search:
    """The state of a register search: the operations placed so far, and those that remain.

    `reached_at` is the time in seconds of the furthest dead end.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._reads_left = Counter(each.value for each in operations if each.kind == "get")
        seen = [each for each in operations if each.returned_at is not None or each.value in self._reads_left]
        self._writes_left = Counter(each.value for each in seen if each.kind == "put")
        self._has_unknown = any(each.returned_at is None for each in seen)
        self._head = _linked(seen)
        self._value = INITIAL_VALUE
        self._order: list[tuple[_Call, str]] = []  # each call with the register's value before it
        self.reached_at = -math.inf
        self._tried: set[tuple[_Call, ...]] = set()  # visited states; they omit the value, as a write is next

    def finds_an_order(self) -> bool:
        """Run the search, and return True if a linearization exists."""
        choices: list[_Choice] = []
        self._place_reads()
        while not self._is_complete():
            if choices and not self._reads_left[self._value]:
                self._keep(choices)
            choices.append(_Choice(placed=len(self._order), untried=self._next_writes()))
            if not choices[-1].untried:
                self.reached_at = max(self.reached_at, min(call.returned_at for call in self._next_calls()))
            while not choices[-1].untried:
                choices.pop()
                if not choices:
                    return False
            self._go_back_to(choices[-1].placed)
            self._place(choices[-1].untried.pop())
            self._place_reads()
        return True

    def _keep(self, choices: list[_Choice]) -> None:
        """Discard the alternatives to the latest choice, which rule 4 of the module docstring has proved correct."""
        choices.pop()
        while choices and not choices[-1].untried:
            choices.pop()
        if not choices:
            self._order.clear()
            self._tried.clear()

    def _next_calls(self) -> Iterator[_Call]:
        """Yield the eligible calls: those invoked before the first return. The caller may place the yielded call."""
        event = self._head.after
        while isinstance(event, _Call):
            yield event
            event = event.after

    def _is_complete(self) -> bool:
        return all(call.returned_at == math.inf for call in self._next_calls())

    def _place_reads(self) -> None:
        """Place all eligible reads of the current value (rule 1)."""
        for call in self._next_calls():
            if call.is_get and call.value == self._value:
                self._place(call)

    def _next_writes(self) -> list[_Call]:
        """Return the writes worth trying next (rules 2 and 3), the most promising one last."""
        lost = self._reads_left[self._value] > 0 and not self._writes_left[self._value]
        coming = list(self._next_calls())
        left = _state_key(coming) if self._has_unknown else tuple(coming)
        if lost or left in self._tried:
            return []
        self._tried.add(left)
        wanted = {call.value for call in coming if call.is_get}
        first: dict[str, _Call] = {}
        for call in coming:
            if not call.is_get and (call.returned_at < math.inf or call.value in wanted):
                rival = first.get(call.value)
                if rival is None or call.returned_at < rival.returned_at:
                    first[call.value] = call
        return sorted(first.values(), key=lambda call: (not self._reads_left[call.value], call.value in wanted))

    def _place(self, call: _Call) -> None:
        self._order.append((call, self._value))
        self._value = call.value
        (self._reads_left if call.is_get else self._writes_left)[call.value] -= 1
        call.lift()

    def _go_back_to(self, placed: int) -> None:
        """Undo the latest placements until `placed` operations remain in the order."""
        while len(self._order) > placed:
            call, self._value = self._order.pop()
            (self._reads_left if call.is_get else self._writes_left)[call.value] += 1
            call.unlift()
