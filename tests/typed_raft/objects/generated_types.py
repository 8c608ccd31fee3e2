"""Hypothesis strategies for annotations with their values, and a comparison that includes types and time zones."""

import dataclasses
import enum
import itertools
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any, Literal, NamedTuple, Union
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
from hypothesis import strategies as st
from typing_extensions import TypedDict


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


class Level(enum.IntEnum):
    LOW = 1
    HIGH = 2


class Typed(NamedTuple):
    annotation: Any
    values: st.SearchStrategy
    json: frozenset = frozenset({"string"})
    """The classes of JSON value that it may be stored as."""

    def __repr__(self):
        return repr(self.annotation)


NUMBER, ARRAY, OBJECT = (frozenset({name}) for name in ("number", "array", "object"))
ZONES = st.sampled_from(
    [None, UTC, timezone(timedelta(hours=-3.5)), *map(ZoneInfo, ("UTC", "Europe/Berlin", "Australia/Lord_Howe"))]
)
_CLOCK_CHANGES = st.builds(
    lambda moment, zone, fold: moment.replace(tzinfo=zone, fold=fold),
    st.sampled_from([datetime(2027, 3, 28, 2, 30), datetime(2027, 10, 31, 2, 30)]),  # noqa: DTZ001  # added above
    ZONES,
    st.integers(0, 1),
)
KEYS = [
    Typed(str, st.text(max_size=5)),
    Typed(int, st.integers(), NUMBER),
    Typed(UUID, st.uuids()),
    Typed(date, st.dates()),
    Typed(Size, st.sampled_from(Size)),
    Typed(Level, st.sampled_from(Level), NUMBER),
]
LEAVES = [
    *KEYS,
    Typed(bool, st.booleans(), frozenset({"bool"})),
    Typed(float, st.floats(allow_nan=False, allow_infinity=False), NUMBER),
    Typed(bytes, st.binary(max_size=5)),
    Typed(Decimal, st.decimals(allow_nan=False, allow_infinity=False), NUMBER | {"string"}),
    Typed(datetime, st.datetimes(timezones=ZONES) | _CLOCK_CHANGES),
    Typed(time, st.times(timezones=ZONES)),
    Typed(timedelta, st.timedeltas()),
    Typed(Literal["a", "b"], st.sampled_from(["a", "b"])),
]
_ANY_CLASS = {"arbitrary_types_allowed": True}
_numbers = itertools.count()
RECORD_MAKERS = {
    "dataclass": lambda name, fields: dataclasses.make_dataclass(name, fields.items()),
    "frozen": lambda name, fields: dataclasses.make_dataclass(name, fields.items(), frozen=True, slots=True),
    "attrs": lambda name, fields: attrs.define(type(name, (), {"__annotations__": fields})),
    "struct": lambda name, fields: msgspec.defstruct(name, fields.items(), rename="upper"),
    "tagged": lambda name, fields: msgspec.defstruct(name, fields.items(), tag=True),
    "pydantic": lambda name, fields: pydantic.create_model(name, __config__=_ANY_CLASS, **fields),
}
_OTHER_MAKERS = {
    "typeddict": TypedDict,
    "namedtuple": lambda name, fields: NamedTuple(name, fields.items()),
    "array": lambda name, fields: msgspec.defstruct(name, fields.items(), array_like=True),
}


def _record(maker, parts):
    fields = dict(zip("abc", parts, strict=False))
    cls = (RECORD_MAKERS | _OTHER_MAKERS)[maker](f"R{next(_numbers)}", {n: p.annotation for n, p in fields.items()})
    values = st.fixed_dictionaries({name: part.values for name, part in fields.items()}).map(lambda given: cls(**given))
    return Typed(cls, values, ARRAY if maker in {"namedtuple", "array"} else OBJECT)


def _union(parts):
    json = frozenset().union(*(each.json for each in parts))
    return Typed(
        Union[*(each.annotation for each in parts)], st.one_of(each.values for each in parts), json
    )  # of a list


def _extend(inner):
    some = st.lists(inner, min_size=1, max_size=3)
    none = Typed(None, st.none(), frozenset({"null"}))
    return st.one_of(
        inner.map(lambda t: Typed(list[t.annotation], st.lists(t.values, max_size=2), ARRAY)),
        inner.map(lambda t: Typed(tuple[t.annotation, ...], st.lists(t.values, max_size=2).map(tuple), ARRAY)),
        some.map(lambda ts: Typed(tuple[*(t.annotation for t in ts)], st.tuples(*(t.values for t in ts)), ARRAY)),
        st.sampled_from(LEAVES).map(lambda t: Typed(set[t.annotation], st.sets(t.values, max_size=2), ARRAY)),
        st.builds(
            lambda k, v: Typed(
                dict[k.annotation, v.annotation], st.dictionaries(k.values, v.values, max_size=2), OBJECT
            ),
            st.sampled_from(KEYS),
            inner,
        ),
        st.builds(_record, st.sampled_from([*RECORD_MAKERS, *_OTHER_MAKERS]), some),
        inner.map(lambda t: _union([t, none])),
        st.tuples(inner, inner).map(lambda ts: ts[0] if ts[0].json & ts[1].json else _union(ts)),
        st.lists(st.builds(_record, st.sampled_from(list(RECORD_MAKERS)), some), min_size=2, max_size=3).map(_union),
    )


TYPES = st.recursive(st.sampled_from(LEAVES), _extend, max_leaves=5)


def exactly(value):
    """Return a form of a value that equals another's only if all types, time zones and digits agree."""
    kind = type(value)
    if isinstance(value, list | tuple):
        return kind, [exactly(each) for each in value]
    if isinstance(value, set | frozenset):
        return kind, sorted(repr(exactly(each)) for each in value)
    if isinstance(value, dict):
        return kind, [exactly(each) for each in value.items()]
    if isinstance(value, datetime | time):
        fold = 0 if isinstance(value.tzinfo, timezone) else value.fold
        return kind, value.isoformat(), repr(value.tzinfo), fold
    if (names := _field_names(kind)) is not None:
        return kind, [exactly(getattr(value, name)) for name in names]
    return kind, repr(value)


def _field_names(cls):
    if dataclasses.is_dataclass(cls):
        return [each.name for each in dataclasses.fields(cls)]
    if attrs.has(cls):
        return attrs.fields_dict(cls)
    return cls.model_fields if issubclass(cls, pydantic.BaseModel) else getattr(cls, "__struct_fields__", None)
