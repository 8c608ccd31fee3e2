"""What the values of a type may contain. A codec finds that out once, and skips the steps that its type cannot need."""

from dataclasses import dataclass
from typing import Self

from typed_raft.objects.values.graphs import Shape
from typed_raft.objects.values.json_types import JSON_CLASSES, KEY, JsonType, Record
from typed_raft.objects.values.records import has_checks, is_constant, is_pydantic
from typed_raft.objects.values.shapes import accepts


@dataclass(frozen=True, slots=True, kw_only=True)
class Traits:
    """The facts about one type, including all types inside it."""

    json_classes: set[str]
    """The classes of JSON value that may decode."""
    records: list[type]
    """The classes with named fields that a value may contain."""
    generated: set[str]
    """The names of their fields whose defaults may differ from call to call."""
    is_native: bool
    """True if msgspec handles the whole type."""
    has_dicts: bool
    has_times: bool
    may_be_deep: bool
    """True if the type sets no limit to the nesting of a value."""
    has_hooks: bool
    """True if decoding runs `__post_init__` or a validator."""
    has_opaque_hooks: bool
    """True if one of those runs inside a type that only pydantic decodes, where its changes cannot be undone."""
    has_checks: bool
    """True if a record has checks of its own, which may reject a stored value."""
    has_pydantic: bool
    """True if pydantic decodes a part of the type."""

    @classmethod
    def of(cls, root: JsonType, shape: Shape) -> Self:
        """Examine a type, which has this shape."""
        types = list(root.walk())
        records = [each for each in types if isinstance(each, Record)]
        return cls(
            json_classes={each for each in {*JSON_CLASSES.values(), "string"} if accepts(shape[""], each)},
            records=[each.cls for each in records],
            generated={name for each in records for name in _generated_fields(each)},
            is_native=root.is_native,
            has_dicts=any(KEY in path for path in shape),
            has_times=any(each.kind in {"datetime", "time"} for each in types),
            may_be_deep=any(each.kind == "any" or each.is_recursive for each in types),
            has_hooks=any(each.has_hooks for each in types),
            has_opaque_hooks=any(each.has_hooks and each.kind == "any" for each in types),
            has_checks=any(has_checks(each.cls) for each in records),
            has_pydantic=any(is_pydantic(each.cls) or (each.is_extension and each.kind == "any") for each in types),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class HiddenChanges:
    """The ways in which a method may change a value of one type in place, and leave its JSON as it was."""

    is_ambiguous: bool
    """True if only a comparison of the values shows such a change: a new attribute, or NaN in place of None."""
    is_nested: bool
    """True if the only such change is a subclass in place of an inner part, such as a Counter in place of a dict."""
    levels: int
    """The number of levels of a nested value to search for a subclass. Below them, the encoder refuses any."""

    @classmethod
    def of(cls, root: JsonType) -> Self:
        """Examine a type."""
        types = list(root.walk())
        kinds = {each.kind for each in types}
        has_open_collection = bool(kinds & {"list", "dict", "set", "any"} and kinds & {"any", "union"})
        is_ambiguous = has_open_collection or any(isinstance(each, Record) for each in types)
        is_nested = not is_ambiguous and _subclass_levels(root, with_dates=True) > 1
        levels = _subclass_levels(root, with_dates=not root.is_native) - 1 if is_nested else 0
        return cls(is_ambiguous=is_ambiguous, is_nested=is_nested, levels=levels)


def _generated_fields(record: Record) -> set[str]:
    return {
        str(record.positions.get(member.key, member.key))
        for member in record.members
        if member.factory is not None and not is_constant(member.factory)
    }


def _subclass_levels(of: JsonType, *, with_dates: bool) -> int:
    """Return the depth of the last part for which a subclass can be encoded, in a type without records."""
    counts = of.kind in {"list", "tuple", "set", "dict", "datetime", "time", "uuid"} or (
        with_dates and of.kind == "date"
    )
    return max((_subclass_levels(each, with_dates=with_dates) for each in of.children.values()), default=0) + counts
