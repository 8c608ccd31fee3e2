"""Counterexample minimization: finding a few requests that prove a history non-linearizable."""

import math
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, replace

from linearizability.minimize import needed
from linearizability.requests import ANYTHING, Action, Model, Request, Values
from linearizability.search import Search

_CONCURRENT_MAX = 16
"""Maximum number of replies examined from the point where the search got stuck: the wrong one may come later."""
_STEPS_MAX = 500_000
_ATTEMPT_DIVISOR = 10
"""The divisor that limits one search during minimization to a fraction of the total step budget, `_STEPS_MAX`.

If the budget runs out, the counterexample is larger than necessary.
"""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class _Entry:
    """A request and its modelled effect. `unanswered` is the same pair as if the reply had been lost.

    It is None for a read, which constrains nothing without its reply.
    """

    request: Request
    action: Action
    unanswered: tuple[Request, Action] | None


class Contradiction:
    """The search for a small set of conflicting requests in `group`, starting at the dead end of `search`."""

    def __init__(
        self, group: Sequence[tuple[Request, Action]], model: Model, search: Search, steps_max: int = _STEPS_MAX
    ) -> None:
        self._group = group
        self._model = model
        self._search = search
        self._steps_max = min(steps_max, _STEPS_MAX)
        self._steps = search.steps
        self._initial = model.initial

    def suspected(self) -> list[Request] | None:
        """Look for a counterexample near the dead end of an unfinished search; return None if none is found."""
        assert self._search.culprit is not None
        returned = [each for each, _ in self._group if each.returned_at is not None]
        later = sorted((each for each in returned if _end(each) >= self._search.culprit.returned_at), key=_end)
        for culprit in [*later[:1], *later[1:_CONCURRENT_MAX:4]]:
            if core := self._before(culprit):
                return core
        return None

    def proven(self) -> list[Request]:
        """Return a counterexample, after the search has proved that no linearization exists."""
        self._steps = self._steps_max
        if core := self.suspected():
            return core
        self._initial = self._model.initial
        return self._minimize(_project(self._search.blamed, self._seen_by(math.inf)))

    def _before(self, culprit: Request) -> list[Request] | None:
        """Look for a counterexample in the history up to the return of `culprit`; return None if none is found."""
        seen = self._seen_by(_end(culprit))
        on_its_keys = _project(frozenset(self._model.action(culprit).keys), seen)
        self._initial = self._model.initial
        if self._fails(on_its_keys, [each for each in on_its_keys if each.request is culprit]):
            return [culprit]
        self._initial = ANYTHING
        latest = self._failing_suffix(on_its_keys) or self._failing_suffix(seen)
        return None if latest is None else self._minimize(latest)

    def _minimize(self, history: Sequence[_Entry]) -> list[Request]:
        """Remove requests from a failing history for as long as the remainder still fails."""
        self._steps = self._steps_max
        answered = [each for each in history if each.request.returned_at is not None]
        answered = needed(answered, lambda some: self._fails(history, some))
        return [each.request for each in answered] + self._context_requests(history, answered)

    def _seen_by(self, instant: float) -> list[_Entry]:
        """Return the history as known at `instant`. Later replies are unknown: they may depend on later requests."""
        history = []
        for request, action in self._group:
            unanswered = self._unanswered(request, action)
            if request.invoked_at <= instant and _end(request) <= instant:
                history.append(_Entry(request=request, action=action, unanswered=unanswered))
            elif request.invoked_at <= instant and unanswered is not None:
                history.append(_Entry(request=unanswered[0], action=unanswered[1], unanswered=unanswered))
        return history

    def _unanswered(self, request: Request, action: Action) -> tuple[Request, Action] | None:
        if request.returned_at is None:
            return request, action
        if action.only_reads:
            return None
        unknown = replace(request, answered=None, returned_at=None)
        return unknown, self._model.action(unknown)

    def _failing_suffix(self, history: Sequence[_Entry]) -> list[_Entry] | None:
        """Return a short suffix of the history that fails for any initial values of its keys, or None."""
        if not all(each.action.is_by_key for each in history):
            return None
        begun_at = sorted((each.request.invoked_at for each in history), reverse=True)
        size = 1
        while size < len(history):
            size = min(2 * size, len(history))
            latest = [part for each in history if (part := _after(begun_at[size - 1], each)) is not None]
            if self._fails(latest, latest):
                return latest
        return None

    def _context_requests(self, history: Sequence[_Entry], answered: Sequence[_Entry]) -> list[Request]:
        """Return the requests that a counterexample must include for their effects, although their replies are
        irrelevant.

        Without them, some replies in `answered` would look wrong merely because the write that explains them is
        missing.
        """
        unanswered = [each.unanswered for each in history if each not in answered and each.unanswered]
        context: dict[int, tuple[Request, Action]] = {}
        for left_out in answered:
            for number in self._explaining_indexes(answered, left_out, unanswered) or ():
                context[number] = unanswered[number]
        least = needed(
            list(context.values()),
            lambda some: all(self._explaining_indexes(answered, each, some) is not None for each in answered),
        )
        return [request for request, _ in least]

    def _explaining_indexes(
        self, answered: Sequence[_Entry], left_out: _Entry, unanswered: Sequence[tuple[Request, Action]]
    ) -> list[int] | None:
        """Search for a linearization that ignores the reply of `left_out`.

        Return the indexes of the `unanswered` requests that take effect in it, or None if none is found.
        """
        known = [*unanswered, *_known(answered, [each for each in answered if each is not left_out])]
        search = Search(known, self._initial)
        if not search.finds_an_order(min(self._steps, self._steps_max // _ATTEMPT_DIVISOR)):
            return None
        return [number for number in search.unknown_that_happened() if number < len(unanswered)]

    def _fails(self, history: Sequence[_Entry], answered: Sequence[_Entry]) -> bool:
        """Check whether `history` provably has no linearization when only the replies of `answered` are known."""
        search = Search(_known(history, answered), self._initial)
        found = search.finds_an_order(min(self._steps, self._steps_max // _ATTEMPT_DIVISOR))
        self._steps -= search.steps
        return found is False


def _end(request: Request) -> float:
    return math.inf if request.returned_at is None else request.returned_at


def _known(history: Iterable[_Entry], answered: Iterable[_Entry]) -> list[tuple[Request, Action]]:
    """Return the history in which only the requests in `answered` keep their replies."""
    kept = dict.fromkeys(answered)
    unanswered = (each.unanswered for each in history if each not in kept)
    return [(each.request, each.action) for each in kept] + [each for each in unanswered if each is not None]


def _after(cut: float, entry: _Entry) -> _Entry | None:
    """Adapt a request to a history that starts at `cut`.

    A write in flight at `cut` gets an unknown outcome, because it may already have taken effect. Any other request
    invoked before `cut` gives None.
    """
    request = entry.request
    if request.invoked_at >= cut:
        return entry
    if entry.unanswered is None or (request.returned_at is not None and request.returned_at < cut):
        return None
    return _Entry(request=entry.unanswered[0], action=entry.unanswered[1], unanswered=entry.unanswered)


def _project(keys: frozenset[str], history: list[_Entry]) -> list[_Entry]:
    """Project the history onto `keys`; return it unchanged if a key's value may depend on other keys."""
    if not all(each.action.is_by_key for each in history):
        return history
    return [
        _Entry(
            request=each.request,
            action=_project_action(keys, each.action),
            unanswered=each.unanswered and (each.unanswered[0], _project_action(keys, each.unanswered[1])),
        )
        for each in history
        if not keys.isdisjoint(each.action.keys)
    ]


def _project_action(keys: frozenset[str], action: Action) -> Action:
    """Project `action` onto `keys`, treating the values of its other keys as unknown."""
    if keys.issuperset(action.keys):
        return action
    places = [place for place, key in enumerate(action.keys) if key in keys]

    def step(values: Values) -> Values | None:
        held: list[Hashable] = [ANYTHING] * len(action.keys)
        for place, value in zip(places, values, strict=True):
            held[place] = value
        after = action.step(tuple(held))
        return None if after is None else tuple(after[place] for place in places)

    return replace(action, keys=tuple(action.keys[place] for place in places), step=step)
