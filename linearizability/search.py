"""The search for a linearization of requests that may involve several keys.

As in `register_search`, the algorithm is Wing & Gong's (1993) with Lowe's (2017) memoization: place a request that no
other has to precede, continue, backtrack at a dead end, and never visit a state twice. Five rules make it fast:

1. Requests without a common key commute. So only those that share a key with the earliest-returning request are tried.
2. Each dead end names the keys that cause it (the blamed keys), regardless of all others. The search jumps back to the
   latest choice that involved one of them, and memoizes only their state.
3. A read that matches the current values is placed next: it changes nothing, so moving it forward is safe.
4. A request with an unknown outcome can be deferred until another depends on it. So it is tried last, and the next
   request on its keys must be one that would behave differently without it.
5. Among requests with the same effect, only the one that returned first is tried: the others can swap places with it.
"""

import math
from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence

from linearizability.choices import Choice
from linearizability.requests import ANYTHING, Action, Request, Values
from linearizability.timelines import Call, Timeline, first_return

_REMEMBERED_MAX = 500_000
"""Maximum key states memoized for dead ends (about 100 MB). The cache is cleared when it is exceeded."""


class Search:
    """A resumable backtracking search for a linearization of `history`.

    `steps` counts the placements tried. `culprit` is the furthest request reached: all that returned before it could be
    linearized. After a failed search, `blamed` holds the keys that have no valid order.
    """

    def __init__(self, history: Sequence[tuple[Request, Action]], initial: Hashable) -> None:
        self.steps = 0
        self.culprit: Call | None = None
        self.blamed: frozenset[str] = frozenset()
        self._returns = first_return(history, initial)
        self._choices: list[Choice] = []
        self._dead: defaultdict[Call, dict[tuple[Timeline, ...], set[Hashable]]] = defaultdict(dict)
        self._remembered = 0
        self._choice = self._next_choice()

    def finds_an_order(self, steps_max: float = math.inf) -> bool | None:
        """Run the search: return True if a linearization exists, and False if none does.

        Return None if it is undecided after a total of `steps_max` steps. Another call resumes the search.
        """
        while self._choice is not None:
            if self.steps >= steps_max:
                return None
            choice, call = self._choice, self._choice.next_call()
            if call is None:
                self._remember(choice)
                self.blamed = frozenset(timeline.key for timeline in choice.blamed)
                earlier = self._go_back(choice.blamed)
                if earlier is None:
                    return False
                self._choice = earlier
            elif culprits := self._place(call, choice):
                choice.blamed.update(culprits)
            else:
                self._choices.append(choice)
                self._choice = self._next_choice()
        return True

    def unknown_that_happened(self) -> list[int]:
        """Return the history indexes of the unknown-outcome requests that take effect in the order found."""
        return [call.number for choice in self._choices if (call := choice.call) is not None and call.is_unknown]

    def _next_choice(self) -> Choice | None:
        """Create the next choice point; return None if all requests with a reply are placed."""
        first = self._returns.after.call
        if first is None:
            return None
        if self.culprit is None or first.returned_at > self.culprit.returned_at:
            self.culprit = first
        choice = Choice(first, self._choices[-1] if self._choices else None)
        if choice.unproven:
            return choice
        for blamed, states in self._dead[first].items() if first in self._dead else ():
            if _state(blamed, first) in states:
                choice.blamed.update(blamed)
                choice.force()
                break
        return choice

    def _remember(self, choice: Choice) -> None:
        if not choice.unproven:
            blamed = tuple(sorted(choice.blamed, key=lambda timeline: timeline.number))
            self._remembered += len(blamed)
            if self._remembered > _REMEMBERED_MAX:
                self._remembered = 0
                self._dead.clear()
            self._dead[choice.first].setdefault(blamed, set()).add(_state(blamed, choice.first))

    def _go_back(self, blamed: set[Timeline]) -> Choice | None:
        """Backtrack to the latest choice that touched a key in `blamed`, the cause of a dead end; return it or None."""
        while self._choices:
            choice = self._choices.pop()
            call = choice.take_back()
            if not blamed.isdisjoint(call.timelines):
                call.failures += 1
                choice.blamed.update(blamed, call.concerned(blamed))
                return choice
        return None

    def _place(self, call: Call, choice: Choice) -> Iterable[Timeline]:
        """Try to place `call` next. Return the keys that prevent it, or nothing on success."""
        self.steps += 1
        values = tuple(timeline.value for timeline in call.timelines)
        after = call.action.step(values)
        if after is None:
            return _culprits(call, values)
        if call.is_unknown and after == values:
            return call.concerned(choice.blamed)
        for unproven in choice.unproven:
            if unproven.meets(call) and not _needs(call, after, unproven):
                return call.concerned(choice.blamed) | unproven.concerned()
        if call.is_unknown and choice.unproven and _is_second_of_a_pair(call, after, choice.unproven[-1]):
            return call.concerned(choice.blamed) | choice.unproven[-1].concerned()
        choice.take(call, after)
        return ()


def _is_second_of_a_pair(call: Call, after: Values, latest: Choice) -> bool:
    """Check whether `call` commutes with the request that was just placed, and was invoked before it.

    If so, this order can be skipped: the search also tries the opposite one, which gives the same values.
    """
    other = latest.call
    assert other is not None
    if (call.invoked_at, call.number) > (other.invoked_at, other.number):
        return False
    values = {timeline: timeline.value for timeline in call.timelines}
    values |= {line: value for line, (value, _) in zip(other.timelines, latest.before, strict=True)}
    expected = {timeline: timeline.value for timeline in other.timelines}
    expected |= dict(zip(call.timelines, after, strict=True))
    for each in (call, other):
        changed = each.action.step(tuple(values[timeline] for timeline in each.timelines))
        if changed is None:
            return False
        values |= dict(zip(each.timelines, changed, strict=True))
    return values == expected


def _needs(call: Call, after: Values, unproven: Choice) -> bool:
    """Check whether `call` would behave differently without the request that `unproven` placed."""
    assert unproven.call is not None
    values = (value for value, _ in unproven.before)
    before = dict(zip(unproven.call.timelines, values, strict=True))
    held = tuple(before.get(timeline, timeline.value) for timeline in call.timelines)
    without = call.action.step(held)
    if without is None:
        return True
    if call.action.only_reads:
        return without != held  # the read reveals an unknown value, which the request of `unproven` may have written
    return without != after or not before.keys() <= set(call.timelines)


def _culprits(call: Call, values: Values) -> Sequence[Timeline]:
    """Return the keys whose values contradict the reply, narrowed to a single key where possible."""
    if len(values) > 1 and call.action.is_by_key:
        for place, timeline in enumerate(call.timelines):
            alone = tuple(value if place == other else ANYTHING for other, value in enumerate(values))
            if call.action.step(alone) is None:
                return (timeline,)
    return call.timelines


def _state(timelines: Sequence[Timeline], first: Call) -> Hashable:
    return tuple(timeline.state(first.returned_at) for timeline in timelines)
