"""Client histories of an atomic store, and of broken stores."""

import itertools
import random
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any, TypeAlias

from linearizability import Request

Store: TypeAlias = dict[str, str]
Command: TypeAlias = tuple[Any, ...]
Execute: TypeAlias = Callable[[Store, Command], Hashable]


def execute(store: Store, command: Command) -> Hashable:
    """One command, or a transaction of several, as Redis does it; no line of this is the checker's."""
    if isinstance(command[0], tuple):
        return tuple(execute(store, each) for each in command)
    name, key, *rest = command
    old = store.get(key)
    if name == "SET":
        if not ("NX" in rest and key in store) and not ("XX" in rest and key not in store):
            store[key] = rest[0]
            return old if "GET" in rest else "OK"
        return old if "GET" in rest else None
    return OTHERS[name](store, key, old, rest)


def _changed(store: Store, key: str, value: str, answer: Hashable) -> Hashable:
    store[key] = value
    return answer


def _all_changed(store: Store, pairs: list[str]) -> Hashable:
    store.update(zip(pairs[::2], pairs[1::2], strict=True))
    return "OK"


OTHERS: dict[str, Callable[[Store, str, str | None, list[str]], Hashable]] = {
    "GET": lambda store, key, old, rest: old,
    "GETSET": lambda store, key, old, rest: _changed(store, key, rest[0], old),
    "INCR": lambda store, key, old, rest: _changed(store, key, str(int(old or 0) + 1), int(old or 0) + 1),
    "DECRBY": lambda store, key, old, rest: _changed(
        store, key, str(int(old or 0) - int(rest[0])), int(old or 0) - int(rest[0])
    ),
    "APPEND": lambda store, key, old, rest: _changed(store, key, (old or "") + rest[0], len((old or "") + rest[0])),
    "DEL": lambda store, key, old, rest: sum(store.pop(each, None) is not None for each in (key, *rest)),
    "EXISTS": lambda store, key, old, rest: sum(each in store for each in (key, *rest)),
    "MGET": lambda store, key, old, rest: tuple(store.get(each) for each in (key, *rest)),
    "MSET": lambda store, key, old, rest: _all_changed(store, [key, *rest]),
}


def spans(rng: random.Random, requests: int, clients: int) -> Iterator[tuple[int, float, float, float]]:
    """For each request its client, and when it was invoked, executed and answered; in the order of execution."""
    free_at = [rng.random() for _ in range(clients)]
    spans = []
    for _ in range(requests):
        client = rng.randrange(clients)
        invoked_at = free_at[client]
        executed_at = invoked_at + rng.random()
        free_at[client] = executed_at + rng.random()
        spans.append((client, invoked_at, executed_at, free_at[client]))
    return iter(sorted(spans, key=lambda span: span[2]))


def history(
    seed: int,
    requests: int,
    command: Callable[[random.Random, int], Command],
    *,
    clients: int = 16,
    unknown: float = 0.01,
    executing: Execute = execute,
) -> list[Request]:
    """The history of `clients` that always have a request in flight; half of the unknown requests took effect."""
    rng = random.Random(seed)
    store: Store = {}
    seen = []
    for number, (client, invoked_at, _, returned_at) in enumerate(spans(rng, requests, clients)):
        asked = command(rng, number)
        is_unknown = rng.random() < unknown
        answered = executing(store, asked) if not is_unknown or rng.random() < 0.5 else None
        seen.append(
            Request(
                client=f"c{client}",
                asked=asked,
                answered=None if is_unknown else answered,
                invoked_at=invoked_at,
                returned_at=None if is_unknown else returned_at,
            )
        )
    return seen


def mixed(keys: int, shared: float) -> Callable[[random.Random, int], Command]:
    """Commands of all kinds on half as many counters as texts; `shared` is the part of those on several keys."""
    counters = [f"c{number}" for number in range((keys + 2) // 3)]
    texts = [f"t{number}" for number in range(keys - len(counters))]

    def command(rng: random.Random, number: int) -> Command:
        counter, value = rng.choice(counters), f"v{number}"
        if rng.random() < shared:
            one, other = rng.sample(texts, 2)
            return rng.choice(
                [
                    ("MGET", one, other),
                    ("MSET", one, value, other, f"{value}'"),
                    ("DEL", one, other),
                    ("EXISTS", one, other),
                    (("INCR", counter), ("SET", one, value)),
                    (("GET", one), ("INCR", counter), ("APPEND", other, value)),
                ]
            )
        text = rng.choice(texts)
        many = [("GET", text), ("SET", text, value), ("INCR", counter)] * 4
        some = [("SET", text, value, option) for option in ("NX", "XX", "GET")]
        others = [("GETSET", text, value), ("APPEND", text, value), ("DEL", text), ("EXISTS", text), ("GET", counter)]
        return rng.choice([*many, *some, *others, ("DECRBY", counter, "2")])

    return command


def is_linearizable_by_brute_force(history: Sequence[Request]) -> bool:
    """Apply the definition: some subset of the unknown requests, in some order, is a run of one store."""
    completed = [each for each in history if each.returned_at is not None]
    unknown = [each for each in history if each.returned_at is None]
    return any(
        _is_run_of_one_store(order)
        for count in range(len(unknown) + 1)
        for taken in itertools.combinations(unknown, count)
        for order in itertools.permutations([*completed, *taken])
    )


def _is_run_of_one_store(order: Sequence[Request]) -> bool:
    store: Store = {}
    latest_invocation = float("-inf")
    for each in order:
        if each.returned_at is not None and each.returned_at < latest_invocation:
            return False
        answer = execute(store, each.asked)
        if each.returned_at is not None and each.answered != answer:
            return False
        latest_invocation = max(latest_invocation, each.invoked_at)
    return True
