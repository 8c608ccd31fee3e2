"""Per-key search state: each key's current value, and the requests on it that are not placed yet."""

import math
from collections.abc import Hashable, Iterable, Iterator, Sequence

from linearizability.requests import ANYTHING, Action, Request


class Link:
    """A node of a circular doubly linked list of calls; `call` is None in the list's head."""

    __slots__ = ("after", "at", "before", "call")

    def __init__(self, at: float = math.inf, call: Call | None = None) -> None:
        self.at = at
        self.call = call
        self.before: Link = self
        self.after: Link = self

    def append(self, link: Link) -> None:
        """Append `link` to the list whose head is this node."""
        link.before, link.after = self.before, self
        self.before.after = link
        self.before = link


class Timeline:
    """The search state of one key: its current value, and its remaining calls in invocation order.

    Calls with an unknown outcome stay in the separate list `unknown`, and `used` holds the numbers of those placed.
    `seeing` is `unknown` without the blind writes, which ignore the old value.
    """

    __slots__ = ("calls", "key", "number", "seeing", "unknown", "used", "value")

    def __init__(self, key: str, number: int, value: Hashable) -> None:
        self.key = key
        self.number = number
        self.value = value
        self.used: frozenset[int] = frozenset()
        self.calls = Link()
        self.unknown: list[Call] = []
        self.seeing: list[Call] = []

    def coming(self, until: float) -> Iterator[Call]:
        """Yield the remaining calls that have a reply and were invoked no later than `until`."""
        link = self.calls.after
        while link.call is not None and link.at <= until:
            yield link.call
            link = link.after

    def coming_apart(self, until: float) -> Iterable[Call]:
        """Return the calls of `coming`, keeping only the earliest-returning one of those with the same effect."""
        first: dict[Hashable, Call] = {}
        for call in self.coming(until):
            if call.returned_at < first.setdefault(call.does, call).returned_at:
                first[call.does] = call
        return first.values()

    def coming_unknown(self, until: float, *, only_seeing: bool = False) -> Iterator[Call]:
        """Yield the unplaced unknown-outcome calls invoked by `until`, only the earliest of those with the same effect.

        `only_seeing` omits blind writes, which ignore the old value.
        """
        tried = set()
        for call in self.seeing if only_seeing else self.unknown:
            if call.invoked_at > until:
                return
            if call.number not in self.used and call.does not in tried:
                tried.add(call.does)
                yield call

    def state(self, until: float) -> Hashable:
        """Return a hashable summary of this key's search state, for recognizing dead ends that were already visited.

        No call invoked after `until` may have been placed.
        """
        return self.number, self.value, self.used, *(call.number for call in self.coming(until))


class Call:
    """A request during the search, linked into its keys' timelines. `failures` counts how often it was backtracked."""

    __slots__ = (
        "_links",
        "action",
        "does",
        "failures",
        "invoked_at",
        "number",
        "request",
        "returned_at",
        "timelines",
    )

    def __init__(self, number: int, request: Request, action: Action, timelines: tuple[Timeline, ...]) -> None:
        self.number = number
        self.request = request
        self.action = action
        self.timelines = timelines
        self.invoked_at = request.invoked_at
        self.returned_at = math.inf if request.returned_at is None else request.returned_at
        self.does = action.same_as
        if self.does is None:
            self.does = request.asked, None if self.is_unknown else request.answered
        self.failures = 0
        self._links: list[Link] = []

    @property
    def is_unknown(self) -> bool:
        """True if the outcome is unknown: the request may never have taken effect."""
        return self.returned_at == math.inf

    def concerned(self, blamed: set[Timeline]) -> set[Timeline]:
        """Return the keys that determine this call's effect on `blamed`, the keys that caused a dead end."""
        return blamed.intersection(self.timelines) if self.action.is_by_key else set(self.timelines)

    def enter(self, head: Link, at: float) -> None:
        """Append this call, with the time `at`, to the list that starts at `head`."""
        link = Link(at, self)
        head.append(link)
        self._links.append(link)

    def lift(self) -> None:
        """Unlink this call from all its lists."""
        for link in self._links:
            link.before.after = link.after
            link.after.before = link.before

    def unlift(self) -> None:
        """Undo `lift`. All calls that were lifted later must have been restored first."""
        for link in reversed(self._links):
            link.before.after = link
            link.after.before = link


def _is_blind(action: Action) -> bool:
    """Check whether an action is a blind write: it overwrites all its keys regardless of their values."""
    after = action.step((ANYTHING,) * len(action.keys)) if action.is_by_key else None
    return after is not None and ANYTHING not in after


def first_return(history: Sequence[tuple[Request, Action]], initial: Hashable) -> Link:
    """Build the timelines of all keys, and return the head of the list of calls in order of their return."""
    timelines: dict[str, Timeline] = {}
    calls = []
    for number, (request, action) in enumerate(history):
        for key in action.keys:
            if key not in timelines:
                timelines[key] = Timeline(key, len(timelines), initial)
        calls.append(Call(number, request, action, tuple(timelines[key] for key in action.keys)))
    for call in sorted(calls, key=lambda call: call.invoked_at):
        is_blind = call.is_unknown and _is_blind(call.action)
        for timeline in call.timelines:
            if call.is_unknown:
                timeline.unknown.append(call)
                if not is_blind:
                    timeline.seeing.append(call)
            else:
                call.enter(timeline.calls, call.invoked_at)
    returns = Link()
    for call in sorted(calls, key=lambda call: call.returned_at):
        if not call.is_unknown:
            call.enter(returns, call.returned_at)
    return returns
