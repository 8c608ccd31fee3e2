"""A choice point of the backtracking search: the selection of the next request in the linearization."""

from collections.abc import Hashable

from linearizability.requests import Values
from linearizability.timelines import Call, Timeline


class Choice:
    """A choice point: the candidates not yet tried as the next request, and the keys responsible if all of them fail.

    `first` is the unplaced request that returns first. Candidates are the requests on the `blamed` keys, and each
    failed candidate can add keys to that set.

    A request with an unknown outcome is worth placing only if a later request depends on it. `unproven` holds the
    latest choices that placed one on which nothing depends yet. The next request with a reply must share a key with
    each of them.
    """

    __slots__ = ("_is_forced", "_offered", "_untried", "before", "blamed", "call", "first", "unproven")

    def __init__(self, first: Call, latest: Choice | None) -> None:
        self.first = first
        self.unproven = () if latest is None else latest.still_unproven()
        self.blamed = {timeline for choice in self.unproven for timeline in choice.timelines}
        if not self.unproven:
            self.blamed.add(first.timelines[0])
        self.call: Call | None = None
        self.before: list[tuple[Hashable, frozenset[int]]] = []
        self._is_forced = False
        self._offered: tuple[set[Timeline], set[Timeline]] = (set(), set())
        self._untried: list[Call] = []

    def still_unproven(self) -> tuple[Choice, ...]:
        """Return the choices so far that placed a request with an unknown outcome on which no request depends yet.

        The request that follows this choice must depend on them (rule 4 in `search`).
        """
        if self.call is None or not self.call.is_unknown:
            return ()
        return *(choice for choice in self.unproven if not choice.meets(self.call)), self

    @property
    def timelines(self) -> tuple[Timeline, ...]:
        """The keys of the chosen request; a later request can depend on it through any of them."""
        assert self.call is not None
        return self.call.timelines

    def meets(self, call: Call) -> bool:
        """Check whether `call` shares a key with the chosen request."""
        return not set(self.timelines).isdisjoint(call.timelines)

    def concerned(self) -> set[Timeline]:
        """Return the keys that determine the chosen request's effect on `blamed`, the keys of the dead ends here."""
        assert self.call is not None
        return self.call.concerned(self.blamed)

    def next_call(self) -> Call | None:
        """Return the next candidate request, those with an unknown outcome last; None if none is left."""
        while not self._untried and not self._is_forced:
            until = self.first.returned_at
            answered, unknown = self._offered
            if fresh := self.blamed - answered:
                answered |= fresh
                calls = {
                    call
                    for timeline in fresh
                    for call in timeline.coming_apart(until)
                    if self._meets_all_unproven(call)
                }
            elif fresh := self.blamed - unknown:
                unknown |= fresh
                calls = {
                    call
                    for timeline in fresh
                    for call in timeline.coming_unknown(until, only_seeing=self._is_unproven_on(timeline))
                }
            else:
                return None
            self._untried = sorted(calls, key=_priority)
        return self._untried.pop() if self._untried else None

    def _is_unproven_on(self, timeline: Timeline) -> bool:
        """Check whether a request in `unproven` affects only this key, so that overwriting it would hide its effect."""
        return any(choice.call is not None and choice.call.timelines == (timeline,) for choice in self.unproven)

    def _meets_all_unproven(self, call: Call) -> bool:
        return all(choice.meets(call) for choice in self.unproven)

    def take(self, call: Call, after: Values) -> None:
        """Place `call` next in the linearization, and set the values of its keys to `after`.

        A read is always a correct choice, so its alternatives are discarded, unless it fixes a value that was unknown.
        """
        self.call = call
        self.before = [(timeline.value, timeline.used) for timeline in call.timelines]
        if call.action.only_reads and all(
            line.value == value for line, value in zip(call.timelines, after, strict=True)
        ):
            self.force()
        for timeline, value in zip(call.timelines, after, strict=True):
            timeline.value = value
            if call.is_unknown:
                timeline.used |= {call.number}
        call.lift()

    def take_back(self) -> Call:
        """Undo `take`, and return the request that it placed."""
        assert self.call is not None
        self.call.unlift()
        for timeline, (value, used) in zip(self.call.timelines, self.before, strict=True):
            timeline.value, timeline.used = value, used
        return self.call

    def force(self) -> None:
        """Discard the remaining candidates."""
        self._is_forced = True
        self._untried.clear()


def _priority(call: Call) -> tuple[bool, int, float, float, int]:
    """Rank a candidate, best last: reads, then fewest failures, earliest return, and (if unknown) latest invocation."""
    begun_at = call.invoked_at if call.is_unknown else 0.0
    return call.action.only_reads, -call.failures, -call.returned_at, begun_at, -call.number
