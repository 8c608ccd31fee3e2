"""The structure of a type that only pydantic can decode, such as `deque[Item]`, so that its shape has its parts too."""

import typing
from collections import abc
from typing import Any

from typed_raft.objects.values import records
from typed_raft.objects.values.annotations import unwrap
from typed_raft.objects.values.json_types import EACH, KEY, JsonType, json_type


def outline_of(annotation: object, seen: list[JsonType]) -> JsonType:
    """Return a tree that describes the JSON of a type, and cannot decode it. `seen` holds the records so far."""
    bare = unwrap(annotation)[0]
    origin, arguments = typing.get_origin(bare) or bare, typing.get_args(bare)
    parts: dict[str, object]
    if origin is typing.Union:
        made, parts = JsonType(bare, "union"), {str(index): each for index, each in enumerate(arguments)}
    elif not isinstance(origin, type):
        return _leaf(bare)
    elif known := [each for each in seen if each.annotation == bare]:  # an annotation need not be hashable
        return known[0]
    elif (members := records.members_of(bare)) is not None:
        if _has_own_format(origin):
            return JsonType(bare, "any")
        made = JsonType(bare, "namedtuple" if records.is_array(origin) else "record", origin)
        seen.append(made)
        parts = {each.key: each.annotation for each in members}
        made.positions = {key: index for index, key in enumerate(parts) if made.kind == "namedtuple"}
    elif arguments and issubclass(origin, abc.Mapping):
        made, parts = JsonType(bare, "dict"), {KEY: arguments[0], EACH: (*arguments, int)[1]}  # a Counter has one
    elif arguments and origin is tuple and arguments[-1] is not ...:
        made, parts = JsonType(bare, "tuple"), {str(index): each for index, each in enumerate(arguments)}
    elif arguments and issubclass(origin, abc.Iterable):
        made, parts = JsonType(bare, "set" if issubclass(origin, abc.Set) else "list"), {EACH: arguments[0]}
    else:
        return _leaf(bare)
    made.children.update((name, outline_of(each, seen)) for name, each in parts.items())
    return made


def _has_own_format(cls: Any) -> bool:  # noqa: ANN401  # pydantic is optional
    """Return True if pydantic does not write a record as its fields by name."""
    return records.is_pydantic(cls) and bool(
        getattr(cls, "__pydantic_root_model__", False)
        or getattr(cls, "model_config", {}).get("serialize_by_alias")
        or cls.__pydantic_decorators__.model_serializers
    )


def _leaf(annotation: object) -> JsonType:
    try:
        found = json_type(annotation)
    except TypeError:
        return JsonType(annotation, "any")
    return JsonType(annotation, "any") if found.kind == "any" else found
