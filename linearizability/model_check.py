"""The linearizability check for histories of requests to any store that has a model.

It generalizes `check`, which handles only registers. A history is linearizable when every request can be assigned an
instant between its invocation and its return, such that a single store that executes them at these instants gives the
same replies (Herlihy & Wing 1990). Groups of keys that no request connects are checked separately.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from linearizability.check import check
from linearizability.commands import Commands
from linearizability.contradiction import Contradiction
from linearizability.explanation import Unexplained, explain
from linearizability.hints import Hint
from linearizability.register_search import Operation
from linearizability.requests import Action, Model, Request
from linearizability.search import Search

__all__ = ["Undecided", "Unexplained", "judge"]

STEPS_MAX = 3_000_000
_STEPS_FIRST = 2_000
_HINTED_STEPS = 100
"""Extra steps per request with a hint. Most are cheap: they only find that a request's turn has not come."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Undecided:
    """The result of a check that ran out of steps: the history may or may not be linearizable."""

    keys: tuple[str, ...]
    requests: int
    explanation: str
    misfit: Request | None = None
    """The first request that the order of the hint cannot explain, if that order is known to be wrong."""


def judge(
    history: Iterable[Request],
    *,
    model: Model | None = None,
    steps_max: int = STEPS_MAX,
    zero_s: float = 0.0,
    hint: Hint | None = None,
) -> Unexplained | Undecided | None:
    """Check `history` against a model: return None if it is linearizable, else a counterexample or `Undecided`.

    The default `model` is Redis' string commands (`Commands`). A step tries one request at one position; most histories
    take two steps per request. If `steps_max` is not enough for one group of keys, the other groups are still checked,
    and a violation there takes precedence. Times in the result are relative to `zero_s`.

    The order of a `hint` is tried first. A wrong one costs time, but makes no history pass or fail.
    """
    seen = list(history)
    store = Commands(seen) if model is None else model
    undecided: Undecided | None = None
    for group in _groups([(request, store.action(request)) for request in seen]):
        rest = _after_register_check(group)
        if hint is None or not rest:
            found = _check_group(rest, store, steps_max, zero_s)
        else:
            found = _check_with_hint(rest, store, steps_max, zero_s, hint)
        if isinstance(found, Unexplained):
            return found
        if undecided is None or (found is not None and found.misfit and not undecided.misfit):
            undecided = found
    return undecided


def _check_with_hint(
    group: Sequence[tuple[Request, Action]], model: Model, steps_max: int, zero_s: float, hint: Hint
) -> Unexplained | Undecided | None:
    """Try the order of the hint, and then all others. If those are too many, suspect the place where it failed."""
    hinted = hint.search(group, model.initial)
    if has_order := hinted.finds_an_order(steps_max + _HINTED_STEPS * len(group)):
        return None
    found = _check_group(group, model, steps_max, zero_s)
    if not isinstance(found, Undecided) or hinted.culprit is None:
        return found
    if core := Contradiction(group, model, hinted, steps_max).suspected():
        return explain(core, model, zero_s=zero_s)
    return found if has_order is None else replace(found, misfit=hinted.culprit.request)


def _check_group(
    group: Sequence[tuple[Request, Action]], model: Model, steps_max: int, zero_s: float
) -> Unexplained | Undecided | None:
    """Search for a linearization with a growing step budget; between rounds, look for a small counterexample."""
    search = Search(group, model.initial)
    steps = min(steps_max, _STEPS_FIRST + 8 * len(group))
    while (has_order := search.finds_an_order(steps)) is None:
        if core := Contradiction(group, model, search, steps_max).suspected():
            return explain(core, model, zero_s=zero_s)
        if steps == steps_max:
            return _undecided(group, steps_max)
        steps = min(steps_max, 4 * steps)
    return None if has_order else explain(Contradiction(group, model, search, steps_max).proven(), model, zero_s=zero_s)


def _after_register_check(group: list[tuple[Request, Action]]) -> list[tuple[Request, Action]]:
    """Apply the fast register check where possible, and return the requests that still need the general search.

    The fast check applies to gets and puts of one key in which no value is written twice. The result is then empty if
    they are linearizable, and otherwise holds only the requests of a counterexample.
    """
    written = Counter(action.register[1] for _, action in group if action.register and action.register[0] == "put")
    if max(written.values(), default=0) > 1 or not all(action.register for _, action in group):
        return group
    violation = check(_operations(group))
    return [] if violation is None else [group[int(each.mid)] for each in violation.operations]


def _groups(history: Sequence[tuple[Request, Action]]) -> Iterable[list[tuple[Request, Action]]]:
    """Partition the requests into groups connected by shared keys (union-find), omitting reads without a reply."""
    parents: dict[str, str] = {}

    def root(key: str) -> str:
        while (above := parents.setdefault(key, key)) != key:
            parents[key] = key = parents[above]
        return key

    relevant = [each for each in history if each[0].returned_at is not None or not each[1].only_reads]
    for _, action in relevant:
        for key in action.keys[1:]:
            parents[root(key)] = root(action.keys[0])
    groups: dict[str, list[tuple[Request, Action]]] = {}
    for request, action in relevant:
        groups.setdefault(root(action.keys[0]), []).append((request, action))
    return groups.values()


def _operations(group: Sequence[tuple[Request, Action]]) -> list[Operation]:
    return [
        Operation(
            client=request.client,
            mid=str(number),
            kind=action.register[0],
            key=action.keys[0],
            value=action.register[1],
            invoked_at=request.invoked_at,
            returned_at=request.returned_at,
        )
        for number, (request, action) in enumerate(group)
        if action.register
    ]


def _undecided(group: Sequence[tuple[Request, Action]], steps_max: int) -> Undecided:
    keys = tuple(sorted({key for _, action in group for key in action.keys}))
    names = ", ".join(map(repr, keys[:4])) + (f" and {len(keys) - 4} more" if len(keys) > 4 else "")
    return Undecided(
        keys=keys,
        requests=len(group),
        explanation=f"undecided after {steps_max} steps: {len(group)} requests on {names}",
    )
