"""The JSON of the requests and results that msgspec cannot convert by itself.

A dataclass names its class in `"$type"`, unless it is the only one that its annotation names. A `Counter` is an object.
A `deque` is an array, or `{"maxlen": ..., "items": [...]}`.
"""

from collections import Counter, deque
from dataclasses import MISSING, fields, is_dataclass
from typing import Any, Final

from msgspec import ValidationError, convert

from actors.machines.code import Code
from actors.machines.errors import MachineError
from actors.machines.shapes import Bounded, Shape, shapes_of

TAG: Final = "$type"


def written(value: Any, shape: Shape | None) -> object:  # noqa: ANN401
    """Return `value` as msgspec can encode it. What does not fit `shape` is left as it is, for `read` to refuse."""
    if shape is None:
        return value
    if is_dataclass(cls := type(value)) and shape.classes:
        tag = {} if shape.classes == [cls] else {TAG: cls.__name__}
        return tag | {name: written(getattr(value, name), each) for name, each in shapes_of(cls).items()}
    if isinstance(value, dict):
        return {key: written(each, shape.values) for key, each in value.items()}
    if isinstance(value, list | tuple | deque):
        items = [written(each, shape.item(index)) for index, each in enumerate(value)]
        return Bounded(value.maxlen, items) if isinstance(value, deque) and value.maxlen is not None else items
    return value


def has_tag(given: object, shape: Shape | None) -> bool:
    """Return whether a dataclass in the decoded JSON `given` has a tag. A dict may have the same key."""
    if shape is None or not isinstance(given, dict | list):
        return False
    if isinstance(given, list):
        return any(has_tag(each, shape.item(index)) for index, each in enumerate(given))
    if not shape.classes:
        return any(has_tag(each, shape.values) for each in given.values())
    return TAG in given or any(has_tag(given.get(name), each) for name, each in shapes_of(shape.classes[0]).items())


def read(given: object, shape: Shape | None, path: str, code: Code) -> object:
    """Return the value in the decoded JSON `given`. Raises MachineError, or what a `__post_init__` raises."""
    if shape is None:
        return given
    try:
        value = convert(given, shape.outline, str_keys=True)
    except ValidationError as error:
        raise MachineError(f"{error} - at `{path}`") from None
    if isinstance(value, dict) and shape.classes:
        return _instance(_class_named(value.get(TAG), shape, path, code), value, path, code)
    if isinstance(value, dict):
        contents = {key: read(each, shape.values, f"{path}[...]", code) for key, each in value.items()}
        return Counter(contents) if shape.mapping is Counter else contents
    if shape.array is None or not isinstance(value, list | tuple | Bounded):
        return value
    maxlen, items = (value.maxlen, value.items) if isinstance(value, Bounded) else (None, value)
    items = [read(each, shape.item(index), f"{path}[{index}]", code) for index, each in enumerate(items)]
    if maxlen is not None and len(items) > maxlen:
        raise MachineError(f"`{path}` has more items than its maxlen")
    return deque(items, maxlen) if shape.array is deque else shape.array(items)


def _class_named(name: object, shape: Shape, path: str, code: Code) -> type:
    if name is None and len(shape.classes) == 1:
        return shape.classes[0]
    known = dict.fromkeys(each for cls in shape.classes for each in (cls, *code.subclasses(cls)))
    if len(named := [each for each in known if each.__name__ == name]) > 1:
        raise MachineError(f"`{path}` can be of two classes named {name}: rename one")
    if not named:
        names = ", ".join(each.__name__ for each in known)
        raise MachineError(f'the "{TAG}" of `{path}` is {name!r:.40}, but the modules of the machine have only {names}')
    return named[0]


def _instance(cls: type, given: dict[str, object], path: str, code: Code) -> object:
    """Make an instance as msgspec does: without `__init__`, but with `__post_init__`."""
    value: Any = object.__new__(cls)
    shapes = shapes_of(cls)
    if unknown := [name for name in given if name not in shapes and name != TAG]:
        raise MachineError(f"`{path}` has no field {unknown[0][:40]!r}")
    for field in fields(cls):
        if field.name in given:
            content = read(given[field.name], shapes[field.name], f"{path}.{field.name}", code)
        elif (content := field.default if field.default_factory is MISSING else field.default_factory()) is MISSING:
            raise MachineError(f"Object missing required field `{field.name}` - at `{path}`")
        object.__setattr__(value, field.name, content)
    if hasattr(value, "__post_init__"):
        value.__post_init__()
    return value
