"""Annotations from the reference's table, with values and changes in place. A seed gives the same ones in any process.

A drawn value is a function of `exact`. True builds it in the declared types, for a model. False builds what a user
might write instead: an equal value of another type. Every name has a non-ASCII letter, and is used by only one class,
because Python interns names, and msgspec treats one differently after it has encoded it.
"""

import dataclasses
import enum
import itertools
from collections import OrderedDict
from collections.abc import Callable
from copy import deepcopy
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from random import Random
from typing import Any, Literal, NamedTuple, Union
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
from typing_extensions import TypedDict

REQUIRED = object()
_BERLIN = ZoneInfo("Europe/Berlin")


class Kind(NamedTuple):
    annotation: Any
    draw: Callable
    edit: Callable | None = None
    """Takes the model's value. Returns a function of a value and `exact` that changes the value, or None."""


def needs_factory(maker, default):
    """Return True if a kind of record takes a default only from a factory."""
    return ("dataclass" in maker or "struct" in maker) and _is_mutable(default)


def _is_mutable(value):
    try:
        hash(value)
    except TypeError:
        return True
    return False


def _field(field, default):
    if _is_mutable(default):
        return field(default_factory=lambda: deepcopy(default))
    return field() if default is REQUIRED else field(default=default)


def _dataclass(**options):
    def make(name, fields):
        return dataclasses.make_dataclass(name, [(n, t, _field(dataclasses.field, d)) for n, t, d in fields], **options)

    return make


def _attrs(**options):
    def make(name, fields):
        body = {n: d for n, _, d in fields if d is not REQUIRED}
        return attrs.define(type(name, (), body | {"__annotations__": {n: t for n, t, _ in fields}}), **options)

    return make


def _struct(**options):
    def make(name, fields):
        tag = {"tag": f"{name}_é", "tag_field": f"{fields[0][0]}_é"} if options.get("tag") else {}
        return msgspec.defstruct(name, [(n, t, _field(msgspec.field, d)) for n, t, d in fields], **options | tag)

    return make


def _named_tuple(name, fields):
    made = NamedTuple(name, [each[:2] for each in fields])
    made._field_defaults = {n: d for n, _, d in fields if d is not REQUIRED}
    made.__new__.__defaults__ = tuple(made._field_defaults.values())
    return made


def _model(name, fields):
    given = {n: (t, ... if d is REQUIRED else d) for n, t, d in fields}
    return pydantic.create_model(name, __config__={"arbitrary_types_allowed": True}, **given)


RECORDS = {
    "dataclass": _dataclass(),
    "dataclass with slots": _dataclass(slots=True),
    "frozen dataclass": _dataclass(frozen=True),
    "attrs": _attrs(slots=False),
    "attrs with slots": _attrs(),
    "struct": _struct(),
    "tagged struct": _struct(tag=True),
    "model": _model,
    "array struct": _struct(array_like=True, tag=True),
    "named tuple": _named_tuple,
    "typed dict": lambda name, fields: TypedDict(name, {n: t for n, t, _ in fields}, total=False),
}
"""Functions of a class's name, and of its fields' names, annotations and defaults."""

IMMUTABLE = {"frozen dataclass", "named tuple"}
IN_UNIONS = ["dataclass", "dataclass with slots", "attrs", "struct", "tagged struct", "model"]


def part_of(record, name):
    return record[name] if isinstance(record, dict) else getattr(record, name)


def set_part(record, name, value):
    (dict.__setitem__ if isinstance(record, dict) else setattr)(record, name, value)


class Types:
    """The source of one seed's types, values and changes."""

    def __init__(self, seed):
        self.random = Random(seed)
        self._names = (f"ü{seed}x{number}" for number in itertools.count())
        self.has_other_type = False
        """Set whenever a value is built in another type than the declared one."""

    def name(self):
        return next(self._names)

    def _leaf(self, annotation, *values):
        """Each value is a list of the declared form and its other forms."""

        def draw():
            declared, *others = self.random.choice(values)
            given = self.random.choice([declared, *others])

            def build(exact):
                self.has_other_type |= not exact and given is not declared
                return deepcopy(declared if exact else given)

            return build

        return Kind(annotation, draw)

    def key(self, *, of="map"):
        """Return a type for the keys of a "map", a "sorted map" or a "dict"."""
        one, two = self.name(), self.name()
        color, level = enum.StrEnum(self.name(), [one, two]), enum.IntEnum(self.name(), [one, two])
        kinds = [
            self._leaf(str, ["a"], ["ß"], ["19"], [""]),
            self._leaf(int, [0], [-7], [2**70]),
            self._leaf(UUID, [UUID(int=1)], [UUID(int=2**100)]),
            self._leaf(date, [date(2030, 1, 2)], [date.min]),
            self._leaf(bytes, [b""], [b"\xff"]),
            *(self._leaf(each, *([member, member.value] for member in each)) for each in (color, level)),
            self._leaf(Literal[one, two], [one], [two]),
        ]
        if of != "map":
            kinds += 3 * [
                self._leaf(float, [19.0, 19], [0.0, 0], [7.5]),
                self._leaf(Decimal, [Decimal("1.5")], [Decimal("1.50"), "1.50"], [Decimal(2), 2]),
            ]
        if of != "dict" and self.random.random() < 0.3:
            return self._tuple([self.random.choice(kinds) for _ in range(2)])
        return self.random.choice(kinds)

    def kind(self, depth):
        """Return a type that is nested up to `depth` times."""
        if depth == 0 or self.random.random() < 0.1:
            noon = datetime(2030, 1, 1, 12, tzinfo=UTC)
            others = [
                self._leaf(bool, [True], [False]),
                self._leaf(datetime, [noon], [noon.replace(tzinfo=None)], [noon.replace(tzinfo=_BERLIN)]),
                self._leaf(time, [time(1, 2)], [time(3, tzinfo=UTC)]),
                self._leaf(timedelta, [timedelta(0)], [timedelta(days=-1, microseconds=1)]),
                self._leaf(Any, [1], [True], [1.0], [None], [{"é": [1]}]),
                self._leaf(int | str | None, [1], ["1"], [None]),
            ]
            return self.random.choice([*others, *(self.key(of="dict") for _ in range(6))])

        def inner():
            return self.kind(depth - 1)

        def record(makers=tuple(RECORDS)):
            return self._record(self.random.choice(makers), [inner() for _ in range(self.random.randint(1, 3))])

        makers = [
            lambda: self.list_of(inner()),
            lambda: self._tuple([inner(), inner()]),
            lambda: self._set(self.key(of="dict")),
            lambda: self._union([record(IN_UNIONS), record(IN_UNIONS), self._leaf(None, [None])]),
            *3 * [lambda: self.dict_of(self.key(of="dict"), inner())],
            *4 * [record],
        ]
        return self.random.choice(makers)()

    def change(self, kind, model):
        """Return a function of a value and `exact` that returns the changed value, in place if the type allows that."""
        if kind.edit is not None and self.random.random() < 0.85 and (edit := kind.edit(model)) is not None:
            return edit
        new = kind.draw()
        return lambda _, exact: new(exact)

    def _at(self, kind, model, key, get, put):
        change = self.change(kind, model)

        def edit(value, exact):
            old = get(value, key(exact))
            if (new := change(old, exact)) is not old:
                put(value, key(exact), new)
            return value

        return edit

    def _some(self, draw):
        return [draw() for _ in range(self.random.randint(0, 3))]

    def list_of(self, item):
        def draw():
            items = self._some(item.draw)
            return lambda exact: [each(exact) for each in items]

        def edit(model):
            if model and self.random.random() < 0.6:
                at = self.random.randrange(len(model))
                return self._at(item, model[at], lambda _: at, list.__getitem__, list.__setitem__)
            new = item.draw()
            return lambda value, exact: value.append(new(exact)) or value

        return Kind(list[item.annotation], draw, edit)

    def _tuple(self, parts):
        def draw():
            items = [each.draw() for each in parts]
            return lambda exact: tuple(each(exact) for each in items)

        return Kind(tuple[*(each.annotation for each in parts)], draw)

    def _set(self, item):
        cls = self.random.choice([set, frozenset])

        def draw():
            items = self._some(item.draw)
            return lambda exact: cls(each(exact) for each in items)

        return Kind(cls[item.annotation], draw)

    def dict_of(self, key, item):
        def draw():
            pairs = self._some(lambda: (key.draw(), item.draw()))
            return lambda exact: {k(exact): v(exact) for k, v in pairs}

        def edit(model):
            at, choice = key.draw(), self.random.random()
            if at(exact=True) not in model:
                new = item.draw()
                return lambda value, exact: value.__setitem__(at(exact), new(exact)) or value
            if choice < 0.15:
                return lambda value, exact: value.__delitem__(at(exact)) or value
            if choice < 0.4 and type(model) is dict:
                return lambda value, _exact: _moved_to_end(value, at(exact=True))
            return self._at(item, model[at(exact=True)], at, lambda v, k: v[k], lambda v, k, new: v.__setitem__(k, new))

        return Kind(dict[key.annotation, item.annotation], draw, edit)

    def _union(self, members):
        return Kind(Union[*(each.annotation for each in members)], lambda: self.random.choice(members).draw())

    def _record(self, maker, parts):
        kinds = {self.name(): each for each in parts}
        required = self.random.randint(0, len(kinds)) if maker != "typed dict" else len(kinds)
        defaults = {name: kinds[name].draw() for name in list(kinds)[required:]}
        fields = [(n, k.annotation, defaults[n](exact=True) if n in defaults else REQUIRED) for n, k in kinds.items()]
        cls = RECORDS[maker](self.name().upper(), fields)

        def draw():
            given = {
                n: defaults[n] if n in defaults and self.random.random() < 0.5 else k.draw() for n, k in kinds.items()
            }
            return lambda exact: cls(**{name: each(exact) for name, each in given.items()})

        def edit(model):
            name = self.random.choice(list(kinds))
            return self._at(kinds[name], part_of(model, name), lambda _: name, part_of, set_part)

        return Kind(cls, draw, None if maker in IMMUTABLE else edit)


def _moved_to_end(value, key):
    (moved := OrderedDict(value)).move_to_end(key)
    return dict(moved)
