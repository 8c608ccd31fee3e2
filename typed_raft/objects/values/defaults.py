"""The defaults of records' fields: their JSON, and the own copy that each decoded record gets."""

from collections.abc import Iterator
from contextlib import suppress
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cache

from typed_raft.objects.values.json_types import JsonType, Record
from typed_raft.objects.values.losses import SCALARS, differs, losses
from typed_raft.objects.values.records import (
    class_defaults,
    defaults_of,
    is_constant,
    is_pydantic,
)
from typed_raft.objects.values.search import Visit, plan_visit
from typed_raft.objects.values.time_classes import encode_json


def default_setter(record: JsonType) -> Visit | None:
    """Plan the setting of a record's `class_defaults`, except those that cannot be stored, as None for an `int`."""
    cls, defaults = record.cls, class_defaults(record.cls)
    names, stored = tuple(defaults), cache(lambda name: _stored_default(record, name, defaults[name]))

    def set_defaults(value: object) -> int:
        lacked = 0
        if type(value) is cls:
            own = value.__dict__
            for name in names:
                if name not in own and (found := stored(name)):
                    own[name] = found[0] if _is_immutable(found[0]) else record.children[name].load(found[1])
                    lacked += 1
        return lacked

    return set_defaults if defaults else None


def _is_immutable(value: object) -> bool:
    if isinstance(value, tuple | frozenset):
        return all(map(_is_immutable, value))
    return type(value) in SCALARS or isinstance(value, Decimal | Enum | date | time | timedelta)


def _stored_default(record: JsonType, key: str, default: object) -> tuple[object, bytes] | None:
    """Return the default of a field in its declared type, and its JSON; None if it cannot be stored."""
    with suppress(Exception):  # a record's class may raise anything
        of = record.children[key]
        if not any(losses(default, copy := of.load(encoded := encode_json(of.dump(default, zones=True))), of)):
            return copy, encoded
    return None


def default_of(record: Record, key: str) -> bytes | None:
    """Return the JSON of a field's default, if that is constant."""
    name, _, _, factory, _ = next(each for each in record.members if each.key == key)
    if not (is_constant(factory) if factory else name in defaults_of(record.cls)):
        return None
    stored = _stored_default(record, key, factory() if factory else defaults_of(record.cls)[name])
    return stored and stored[1]


def copied_defaults(record: Record) -> Iterator[str]:
    """Yield the fields whose constant defaults are shared, or of another type than the declared one."""
    defaults = defaults_of(record.cls)
    for name, key, _, factory, _ in record.members:
        if is_constant(factory) if factory else name in defaults:
            default = factory() if factory else defaults[name]
            is_copied = factory or (is_pydantic(record.cls) and isinstance(default, list | dict | set))
            if (stored := _stored_default(record, key, default)) and (
                differs(default, stored[0]) or not (is_copied or _is_immutable(default))
            ):
                yield key


@cache
def constructor_defaults(root: JsonType) -> Visit:
    """Plan the setting of the defaults that cannot be stored. A constructor sets them, but decoding does not."""
    return plan_visit(root, _unstorable_setter) or (lambda _: 0)


def _unstorable_setter(record: JsonType) -> Visit | None:
    wrong = {name: it for name, it in class_defaults(record.cls).items() if not _stored_default(record, name, it)}

    def set_defaults(value: object) -> int:
        value.__dict__.update(wrong | value.__dict__)
        return len(wrong)

    return set_defaults if wrong else None
