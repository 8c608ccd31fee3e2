"""The history of each seed, for each part of the comparison."""

import enum
import re
from copy import deepcopy
from functools import partial
from itertools import islice
from random import Random
from typing import Literal

from tests.side_by_side.histories import History, Step
from tests.typed_raft.objects.generated_types import exactly
from tests.typed_raft.objects.seeded_families import Family, load, unordered
from tests.typed_raft.objects.seeded_hierarchies import NAMES, hierarchy
from tests.typed_raft.objects.seeded_types import Types

_PLACES_MAX = 25
"""Types with more places of records are left out, since their calls are slow."""

_inbox = []


def _inside(label, function, version=0):
    """Return a step that runs a function of the object in the command `run`."""

    def action(holder):
        _inbox[:] = [function]
        holder.run()
        return _inbox.pop()

    return Step(label, action, version, version)


def _run(self) -> None:
    _inbox.append(_inbox.pop()(self))


def _exactly(value):
    return exactly(deepcopy(value))  # a copy has the built-in classes, where each release has read-only ones of its own


def _sorted(entries):
    return sorted((_exactly(each) for each in entries.items()), key=repr)


def values(seed):
    """Nested types of every kind: changes in place, arguments, results and timers."""
    types = Types(seed)
    item, key, sorted_key = types.kind(3), types.key(), types.key(of="sorted map")
    kinds = {"rows": types.dict_of(key, item), "ordered": types.dict_of(sorted_key, item), "plain": types.list_of(item)}
    model = {"rows": _Entries(), "ordered": _Entries(), "plain": []}

    def define(api):
        class Holder(api.Replicated):
            rows: api.Map[key.annotation, item.annotation]
            ordered: api.SortedMap[sorted_key.annotation, item.annotation]
            plain: list[item.annotation] = []  # noqa: RUF012  # every object gets a copy
            sent: api.Map[int, item.annotation]
            run = api.command(_run)

            @api.command
            def put(self, key: int, value: item.annotation) -> item.annotation:
                self.sent[key] = value
                return value

            @api.command
            def put_later(self, key: int, value: item.annotation) -> None:
                self.call_later(key, self.put, key, value)

        return Holder

    def read(holder):
        return (
            _sorted(holder.rows),
            _exactly(list(holder.ordered.items())),
            _exactly(holder.plain),
            _sorted(holder.sent),
        )

    def change(name, edit, holder):
        edit(getattr(holder, name), exact=False)

    steps = []
    for number in range(4):
        for name in types.random.choices(list(kinds), k=3):
            (edit := kinds[name].edit(model[name]))(model[name], exact=True)
            steps.append(_inside("change", partial(change, name, edit)))
        method, value = ("put", "put_later")[number % 2], item.draw()
        steps.append(Step(method, lambda it, m=method, n=number, v=value: _exactly(getattr(it, m)(n, v(exact=False)))))
    steps += [Step("timers", lambda it: it.advance_time(9), caller=None), Step("read", read), _inside("read", read)]
    traits = frozenset(["Literal"] if "Literal" in f"{key.annotation}{sorted_key.annotation}" else [])
    return History([define], steps, traits, f"Map[{key.annotation}, {item.annotation}]")


class _Entries(dict):
    """The model of a Map, whose entries cannot be reordered."""


def _rollout(random, versions, steps):
    """Yield the leader's version at each step: it rises, with rollbacks, and ends with the newest."""
    for step in range(steps):
        newest = min(versions - 1, (step + 1) * versions // steps)
        yield newest if random.random() < 0.75 else random.randint(0, newest)
    yield versions - 1


def families(seed):
    """Records in cycles, unions, generics and base classes, through several migrations and rollbacks."""
    family = Family(seed)
    random, versions, nodes, steps = family.random, family.versions, [], []
    if len(list(islice(versions[0].places(), _PLACES_MAX + 1))) > _PLACES_MAX:
        return None

    def write(method, leader, caller):
        nodes.append(node := versions[caller].draw())
        key = len(nodes) - 1
        steps.append(Step(method, lambda it: getattr(it, method)(key, versions[caller].value(node)), leader, caller))

    def read(key, leader, caller):
        right = [[unordered(versions[caller].value(nodes[key]))]] + [[]] * (key > 1)  # a later write may be refused
        steps.append(Step("get", lambda it: [unordered(each) for each in it.get(key)], leader, caller, right))

    for method in "put", "put", "put_later":
        write(method, 0, 0)
    for leader in _rollout(random, len(versions), 10):
        caller = random.choice([leader, leader, random.randrange(len(versions))])
        match random.choice(["put", "put_later", "get", "get", "timers", "migrate"]):
            case "get":
                read(random.randrange(len(nodes)), leader, caller)
            case "timers":
                steps.append(Step("timers", lambda it: it.advance_time(20), leader, None))
            case "migrate":
                steps.append(Step("migrate", lambda it: it.migrate_object(), leader, caller))
            case method:
                write(method, leader, caller)
    steps.append(Step("timers", lambda it: it.advance_time(20), leader, None))
    for key in range(len(nodes)):
        read(key, leader, leader)
    text = versions[0].source + "\n".join(f"# v{at}: {each.migrations}" for at, each in enumerate(versions))
    return History([each.define for each in versions], steps, frozenset(family.traits), text)


def members(seed):
    """Members of an enum or a Literal that come and go, in keys and values, with rollbacks and `ToMap`."""
    random = Random(seed)
    sets = [["free", *random.sample(["trial", "pro", "größer"], random.randint(0, 2))] for _ in range(3)]
    kind, place = random.choice(["StrEnum", "IntEnum", "Literal"]), random.choice(["key", "tuple", "value"])
    container = random.choice(["Map", "SortedMap", "dict"])
    becomes_map = container == "dict" and random.random() < 0.7
    if (container, place) == ("dict", "tuple"):
        place = "key"

    def version(number):
        stored = {name: len(name) if kind == "IntEnum" else name for name in sets[number]}
        choice = Literal[*sets[number]] if kind == "Literal" else getattr(enum, kind)("Plan", stored)
        key = {"key": choice, "tuple": tuple[str, choice], "value": str}[place]
        is_converted = becomes_map and number > 0

        def entry(name):
            member = name if kind == "Literal" else choice[name]
            keys = {"key": member, "tuple": ("ann", member), "value": name}
            return keys[place], member if place == "value" else len(name)

        def define(api):
            outer = api.Map if is_converted else getattr(api, container, dict)
            body = {"__annotations__": {"rows": outer[key, choice if place == "value" else int]}}
            body |= {"run": api.command(_run)} | ({"rows": {}} if outer is dict else {})
            return type("Seats", (api.Replicated,), body, migrations=[api.ToMap("rows")] * is_converted)

        return define, entry

    actions = {
        "set": lambda key, value, it: it.rows.__setitem__(key, value),
        "get": lambda key, _, it: _exactly(it.rows.get(key)),
        "pop": lambda key, _, it: _exactly(it.rows.pop(key, None)),
        "list": lambda _key, _, it: _sorted(it.rows),
        "clear": lambda _key, _, it: it.rows.clear(),
    }
    versions, steps = [version(number) for number in range(3)], []
    for leader in _rollout(random, 3, 16):
        (label,), name = random.choices(list(actions), [6, 4, 2, 2, 1]), random.choice(sets[leader])
        steps.append(_inside(f"{label} {name}", partial(actions[label], *versions[leader][1](name)), leader))
    traits = frozenset({kind, place, container, *["ToMap"] * becomes_map})
    return History([define for define, _ in versions], steps, traits, f"{sorted(traits)} with the members {sets}")


def hierarchies(seed):
    """Replicated classes with diamonds, mixins, constants and generic bases."""
    source = hierarchy(seed)
    try:
        plain = load(source, Replicated=type("Replicated", (), {})).Last
    except TypeError:
        return None

    def define(api):
        cls = load(source, Replicated=api.Replicated).Last
        return type("Last", (cls,), {"run": api.command(_run)})

    def defaults(it):
        return [getattr(it, name, None) for name in NAMES]

    steps = [Step("defaults", defaults, right=[defaults(plain)])]
    for value in 7, "five", [7]:
        steps += [_inside("append", lambda it, v=value: it.rows.append(v)), Step("rows", lambda it: it.rows)]
    steps.append(_inside("assign", lambda it: setattr(it, "a", 2)))
    heads = "".join(re.findall(r"class C[1-9].*", source))
    traits = {"generic base": "[" in heads, "two bases": "," in heads}
    return History([define], steps, frozenset(filter(traits.get, traits)), source)


PARTS = {each.__name__: each for each in (values, families, members, hierarchies)}
"""Functions that return a seed's history, or None if the seed has none."""
