"""Seeded records that hold each other, often in cycles, in several versions with the migrations between them.

The classes are source text, because cycles need forward references. Each has numbered columns, whose values show how
often they were converted: a `Convert` adds 1.
"""

import itertools
import math
import sys
from collections import deque
from copy import deepcopy
from types import ModuleType
from typing import NamedTuple

from tests.typed_raft.objects.generated_types import exactly
from tests.typed_raft.objects.seeded_types import IN_UNIONS, RECORDS, Types

_HEAD = """from __future__ import annotations
import dataclasses, attrs, msgspec, pydantic
from typing import Generic, NamedTuple, TypeVar
from typing_extensions import TypedDict
T = TypeVar("T")
class Model(pydantic.BaseModel, arbitrary_types_allowed=True): ...
"""
_FACTORY = "dataclasses.field(default_factory={})"
_SOURCES = {
    "dataclass": ("@dataclasses.dataclass", "", "", _FACTORY),
    "dataclass with slots": ("@dataclasses.dataclass(slots=True)", "", "", _FACTORY),
    "frozen dataclass": ("@dataclasses.dataclass(frozen=True)", "", "", _FACTORY),
    "attrs": ("@attrs.define(slots=False)", "", "", "attrs.Factory({})"),
    "attrs with slots": ("@attrs.define", "", "", "attrs.Factory({})"),
    "struct": ("", "msgspec.Struct", "", "{}()"),
    "tagged struct": ("", "msgspec.Struct", "tag=True", "{}()"),
    "model": ("", "Model", "", "{}()"),
    "array struct": ("", "msgspec.Struct", "array_like=True", "{}()"),
    "named tuple": ("", "NamedTuple", "", "{}()"),
    "typed dict": ("", "TypedDict", "total=False", ""),
}
"""The decorator, the base, the keyword and the form of an empty default for each kind of `RECORDS`."""

_ARRAYS = {"array struct", "named tuple"}
_FORMS = {"list": "list[{}]", "dict": "dict[str, {}]", "optional": "{} | None"}
_CHANGES = ["convert", "convert", "retype", "rename", "remove", "add", "rename link", "remove link"]
_PATHS_LISTED_MAX = 8
_modules = itertools.count()


def load(source, **names):
    """Run source text as a new module that has these names."""
    module = ModuleType(f"generated{next(_modules)}")
    vars(sys.modules.setdefault(module.__name__, module)).update(names)
    exec(compile(source, f"<{module.__name__}>", "exec"), vars(module))  # our own text
    return module


def unordered(value):
    """Return `exactly(value)` without the order of dicts, in which a TypedDict's renamed field may move."""

    def sort(part):
        if isinstance(part[1], list):
            inner = [sort(each) if isinstance(each, tuple) else each for each in part[1]]
            return part[0], sorted(inner, key=repr) if part[0] is dict else inner
        return part

    return sort(exactly(value))


class Column(NamedTuple):
    name: str
    kind: type = int
    offset: int = 0


class Link(NamedTuple):
    name: str
    form: str
    targets: list


class Member(NamedTuple):
    """A record class. Its columns and links are listed by identities that a `Rename` keeps."""

    maker: str
    style: str
    columns: dict
    links: dict


class Node(NamedTuple):
    """The model of a record: its class, and its numbers and inner nodes by identity."""

    cls: str
    numbers: dict
    inner: dict
    payload: object


def _converter(old, new):
    def plus_one(value: old) -> new:
        return new(int(value) + 1)

    return plus_one


def _keeper(kind):
    def keep(value: kind) -> kind:
        return value

    return keep


class Version:
    """One version of the records, and of a class with a Map of them. A migration is its kind and its arguments."""

    def __init__(self, family, members, migrations):
        self.family, self.members, self.migrations = family, members, migrations
        self.source = _HEAD + "".join(map(self._source_of, members)) + f"Root = {self._union(family.root)}\n"
        self.module = load(self.source, Payload=family.payload.annotation)

    def _union(self, names):
        return " | ".join(name + "[Payload]" * (self.members[name].style == "generic") for name in names)

    def _source_of(self, name):
        maker, style, columns, links = self.members[name]
        decorator, base, keyword, empty = _SOURCES[maker]

        def statement(name, bases, fields):
            lines = (f"    {n}: {kind}" + f" = {default}" * bool(empty) for n, kind, default in fields)
            return "\n".join([decorator, f"class {name}({', '.join(filter(None, [*bases, keyword]))}):", *lines, ""])

        generic, (first, *others) = "Generic[T]" * ("generic" in style), columns.values()
        first, *others = ((n, kind.__name__, repr(kind(offset))) for n, kind, offset in (first, *others))
        upper = [first, ("payload", "list[T]" if generic else "list[Payload]", empty.format("list"))]
        lower = [
            (n, _FORMS[form].format(self._union(to)), "None" if form == "optional" else empty.format(form))
            for n, form, to in links.values()
        ] + others
        if "base" not in style:
            return statement(name, [base, generic], upper + lower)
        inherited = f"Base{name}" + "[Payload]" * bool(generic)
        return statement(f"Base{name}", [base, generic], upper) + statement(name, [inherited], lower) + "    pass\n"

    def places(self):
        """Yield each class with each path that reaches it without a repetition, and the classes on that path."""
        pending = deque([("rows.*", self.family.root, ())])
        while pending:
            path, names, outer = pending.popleft()
            for name in (each for each in names if each not in outer):
                yield name, (at := f"{path}.<{name}>" if len(names) > 1 else path), (*outer, name)
                for link in self.members[name].links.values():
                    pending.append(
                        (f"{at}.{link.name}{'.*' * (link.form != 'optional')}", link.targets, (*outer, name))
                    )

    def changed(self, number):
        """Return the next version."""
        random, members, fresh = self.family.random, deepcopy(self.members), f"ñ{number}"
        places = list(itertools.islice(self.places(), 500))
        name = random.choice(places)[0]
        _, _, columns, links = members[name]
        paths = [path for cls, path, _ in places if cls == name]
        has_array = any(members[each].maker in _ARRAYS for cls, _, way in places if cls == name for each in way)
        change, arguments = "add" if has_array else random.choice(_CHANGES), ()
        parts = links if "link" in change else columns
        identity = random.choice(list(parts)) if parts else None
        match change.removesuffix(" link"), parts.get(identity):
            case ("convert" | "retype", old):
                kind = old.kind if change == "convert" else {int: str, str: int}[old.kind]
                parts[identity] = Column(old.name, kind, old.offset + 1)
                step, arguments = "Convert", (_converter(old.kind, kind),)
            case ("rename", old) if old:
                step, arguments, parts[identity] = "Rename", (fresh,), old._replace(name=fresh)
            case ("remove", old) if identity:
                step = "Remove"
                del parts[identity]
            case _:
                columns[number + 10] = Column(fresh)
                return Version(self.family, members, self.migrations)
        if len(paths) > self.family.paths_max:
            paths = paths[:1]
            self.family.traits.add("one path of several")
        self.family.traits |= {step, "migration"}
        added = [(step, f"{path}.{old.name}", *arguments) for path in reversed(paths)]  # inner ones first
        if step == "Convert" and self.family.states_depths:
            keep = _keeper(kind)
            added += [(step, path, keep) for _, path, _ in added]
        return Version(self.family, members, self.migrations + added)

    def draw(self, names=None, depth=4):
        """Return the model of a value."""
        random = self.family.random
        member = self.members[name := random.choice(names or self.family.root)]
        inner = {
            identity: [self.draw(link.targets, depth - 1)] if depth and random.random() < 0.7 else []
            for identity, link in member.links.items()
        }
        numbers = {identity: 100 * random.randint(1, 99) for identity in member.columns}
        return Node(name, numbers, inner, self.family.payload.draw())

    def value(self, node):
        """Return a model as this version reads or writes it."""
        maker, _, columns, links = self.members[node.cls]
        given = {
            name: kind(node.numbers[identity] + offset)
            for identity, (name, kind, offset) in columns.items()
            if identity in node.numbers
        }
        for identity, (name, form, _) in links.items():
            values = [self.value(each) for each in node.inner.get(identity, ())]
            given[name] = {"list": values, "dict": dict(zip("n", values, strict=False))}.get(form, (*values, None)[0])
        cls = getattr(self.module, node.cls)
        return (cls.model_construct if maker == "model" else cls)(**given, payload=[node.payload(exact=True)])

    def define(self, api):
        """Return the replicated class. `api` is the package `typed_raft` of some release."""
        root = self.module.Root
        steps = [
            getattr(api, kind)(*arguments, **{"affects": []} if kind == "Convert" else {})
            for kind, *arguments in self.migrations
        ]

        class Table(api.Replicated, migrations=steps):
            rows: api.Map[int, root]

            @api.command
            def put(self, key: int, value: root) -> None:
                self.rows[key] = value

            @api.command
            def put_later(self, key: int, value: root) -> None:
                self.call_later(key, self.put, key, value)

            @api.query
            def get(self, key: int) -> list[root]:
                return [self.rows[key]] if key in self.rows else []

        return Table


class Family:
    """The versions of one seed's records. `traits` names what was drawn."""

    def __init__(self, seed, *, lists_all_paths=False, states_depths=False):
        self.states_depths = states_depths
        """True if a function that returns its argument follows each `Convert`, to keep that to its own path."""
        types = Types(seed)
        self.random, self.payload, self.traits = types.random, types.kind(0), set()
        random, names = self.random, [f"K{index}" for index in range(self.random.randint(1, 4))]
        unions = [random.sample(names, random.randint(1, len(names))) for _ in range(2)]
        share = random.choice([0, 0.5, 1])

        def target():
            return random.choice(unions) if random.random() < share else [random.choice(names)]

        def member(name):
            maker = random.choice(IN_UNIONS if share and any(name in each for each in unions) else list(RECORDS))
            styles = {"named tuple": ["generic"], "model": ["base", "generic base"]}
            style = random.choice(["plain", *styles.get(maker, ["generic", "base", "generic base"])])
            links = {at: Link(f"f{at}", random.choice(list(_FORMS)), target()) for at in range(1, random.randint(1, 4))}
            return Member(maker, style, {0: Column("n"), 1: Column("é")}, links)

        self.root, paths_max = target(), random.choice([1, _PATHS_LISTED_MAX])
        self.paths_max = math.inf if lists_all_paths else paths_max
        """If a class has more paths than this, a migration names only the first."""
        self.versions = [first := Version(self, {name: member(name) for name in names}, [])]
        for name, _, way in itertools.islice(first.places(), 500):
            if any(set(way) & set(link.targets) for link in first.members[name].links.values()):
                self.traits.add("cycle")
        if any(each[:2] == ("typed dict", "generic base") for each in first.members.values()):
            self.traits.add("typed dict with a generic base")
        for number in range(random.randint(1, 4)):
            self.versions.append(self.versions[-1].changed(number))
