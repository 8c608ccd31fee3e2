"""A hint at the order in which a store executed its requests, which the model must confirm.

A hint only removes orders from the search: an order that is found with it is a linearization, whatever the hint says.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from linearizability.requests import Action, Request, Values
from linearizability.search import Search


class Hint:
    """The `order` of some requests of a history, and those with an unknown outcome that were `never` executed.

    The search is free to place all others. Requests are recognized by identity, because a pipeline can hold equal ones.
    """

    def __init__(self, order: Iterable[Request], never: Iterable[Request] = ()) -> None:
        self.order: Final = tuple(order)
        self.never: Final = tuple(never)

    def search(self, group: Sequence[tuple[Request, Action]], initial: Hashable) -> Search:
        """Return the search among the orders that agree with the hint.

        Each key's value is paired with the number of ordered requests that have used the key, so each of them fits at
        one position only.
        """
        actions = {id(request): action for request, action in group}
        used = Counter[str]()
        turns: dict[int, list[int]] = {}
        for request in self.order:
            if (action := actions.get(id(request))) is not None:
                turns[id(request)] = [used[key] for key in action.keys]
                used.update(action.keys)
        never = {id(request) for request in self.never if request.returned_at is None}
        kept = [(request, _counted(action, turns, request)) for request, action in group if id(request) not in never]
        return Search(kept, (0, initial))


def _counted(action: Action, turns: Mapping[int, list[int]], request: Request) -> Action:
    turn = turns.get(id(request))

    def step(values: Values) -> Values | None:
        counts = [count for count, _ in values]
        if turn is not None and counts != turn:
            return None
        if (after := action.step(tuple(value for _, value in values))) is None:
            return None
        return tuple((count + (turn is not None), value) for count, value in zip(counts, after, strict=True))

    if turn is None:
        return replace(action, step=step, is_by_key=False)
    return Action(keys=action.keys, step=step, same_as=("ordered", id(request)))
