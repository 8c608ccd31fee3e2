"""The snapshot of a machine's state, in one of two forms.

The plain form is the JSON of msgspec, and is used whenever the annotations bring the state back from it exactly. In the
exact form each value names its own type, as in `{":Book":{"bids":{"deque":[null,[{"Decimal":"1.50"}]]}}}`. A class is
`MODULE:NAME`, without the module if that is the state's. No field begins with a colon, so a release that knows only the
plain form refuses the exact one.
"""

import math
from base64 import b64decode, b64encode
from collections import Counter, deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import fields, is_dataclass
from decimal import Decimal
from enum import Enum
from functools import partial
from typing import Any, Final

from msgspec import convert, json

from actors.machines.code import Code
from actors.machines.columns import INT_BITS_MAX, field_names, is_frozen
from actors.machines.errors import MachineError
from actors.machines.shapes import AS_TEXT, Shape, require_equality, shapes_of
from actors.machines.values import Codec, described, has_json, require_fields, without_json

type _Path = tuple[_Path | None, str, object]
"""The path of the parent, and the format and the argument of the last step. It is formatted only for an error."""

_EXACT: Final = '{":'
_DEPTH_MAX: Final = 400
_MAKERS: Final[dict[str, Callable[[Any], object]]] = {
    "float": float,
    "Decimal": Decimal,
    "bytes": b64decode,
    "dict": dict,
    "Counter": lambda pairs: Counter(dict(pairs)),
    **{each.__name__: partial(convert, type=each) for each in AS_TEXT},
}


class Snapshots:
    """Converts the instances of the state class `cls`. Each method raises MachineError."""

    def __init__(self, cls: type, code: Code) -> None:
        self._code: Final = code
        self._module: Final = cls.__module__
        self._root: Final[_Path] = (None, "{}", cls.__name__)
        self._plain: Final = Codec(cls, cls.__name__, code)
        self._classes: Final = {self._name(each): each for each in _declared(self._plain.classes, code)}
        self._json_tells_classes: Final = _differ_in_fields(self._plain.shape, code)

    def dump(self, state: object, *, checks_annotations: bool) -> str:
        """Return the JSON from which `load` restores `state` exactly."""
        if (text := self._plain.native(state)) is not None:
            return text
        text = self._exact(state, {})
        if checks_annotations and (misfit := self._plain.shape.misfit(state)) is not None:
            path, part, hint = misfit
            name = hint.__name__ if isinstance(hint, type) else hint
            raise MachineError(f"{self._root[2]}{path} is {described(part)}, but its annotation is {name}")
        return text

    def outline(self, state: object) -> bytes:
        """Return JSON by which states can be compared. It skips the checks of `dump` where it can."""
        if not self._json_tells_classes:
            with suppress(MachineError):  # until the next snapshot, a later command may repair the state
                return (self._plain.native(state) or self._exact(state, None)).encode()
        try:
            return json.encode(state, enc_hook=_as_list)
        except TypeError, ValueError, RecursionError:
            return self._exact(state, None).encode()

    def load(self, text: str) -> Any:  # noqa: ANN401
        """Return the state in a snapshot."""
        if not text.startswith(_EXACT):
            return self._plain.load(text)
        try:
            return self._read(json.decode(text))
        except (ValueError, TypeError, LookupError, AttributeError, ArithmeticError) as error:
            raise MachineError(f"the snapshot does not fit {self._root[2]}: {error!r}") from error

    def _exact(self, state: object, places: dict[int, _Path] | None) -> str:
        return json.encode(self._written(state, self._root, places, 0)).decode()

    def _written(self, value: Any, path: _Path, places: dict[int, _Path] | None, depth: int) -> object:  # noqa: ANN401, C901, PLR0911
        kind = type(value)
        if value is None or kind is bool or (kind is int and value.bit_length() <= INT_BITS_MAX):
            return value
        if kind is str or kind is int or kind in AS_TEXT:
            if not has_json(value):
                raise without_json(value, _text(path))
            return {kind.__name__: value} if kind in AS_TEXT else value
        if kind is float:
            return value if math.isfinite(value) else {"float": repr(value)}
        if kind is Decimal or kind is bytes:
            return {kind.__name__: str(value).upper() if kind is Decimal else b64encode(value).decode()}
        if (depth := depth + 1) > _DEPTH_MAX:
            raise MachineError(f"{_text(path):.80}... is nested more than {_DEPTH_MAX} deep")
        if isinstance(value, Enum):
            return {self._tag(kind, path): self._written(value.value, path, None, depth)}
        if places is not None and not is_frozen(kind) and (first := places.setdefault(id(value), path)) is not path:
            advice = "keep it in one place, and store its key in the other"
            raise MachineError(f"{_text(path)} and {_text(first)} are one object, but would come back as two: {advice}")
        if kind is list or kind is tuple or kind is deque:
            items = [self._written(each, (path, "[{}]", index), places, depth) for index, each in enumerate(value)]
            return items if kind is list else {kind.__name__: [value.maxlen, items] if kind is deque else items}
        if kind is dict or kind is Counter:
            of_key, write = (path, ".keys()", None), self._written
            pairs = [
                [write(key, of_key, places, depth), write(each, (path, "[{!r:.40}]", key), places, depth)]
                for key, each in value.items()
            ]
            return {kind.__name__: pairs}
        tag, names = self._tag(kind, path), field_names(kind)
        if names.keys() != (own := getattr(value, "__dict__", names)).keys():
            require_fields(value, _text(path))
            # A default that the instance has left in its class stays there, since msgspec's JSON shows that.
            names = {each: None for each in names if each in own or not _is_class_default(value, each)}
        return {
            tag: {name: self._written(getattr(value, name, ...), (path, ".{}", name), places, depth) for name in names}
        }

    def _read(self, given: Any) -> object:  # noqa: ANN401, C901, PLR0911
        if type(given) is list:
            return [self._read(each) for each in given]
        if type(given) is not dict:
            return given
        ((tag, content),) = given.items()
        if tag in {"dict", "Counter"}:
            return _MAKERS[tag]([(self._read(key), self._read(each)) for key, each in content])
        if tag == "deque":
            return deque([self._read(each) for each in content[1]], content[0])
        if tag == "tuple":
            return tuple([self._read(each) for each in content])  # a generator would double the depth of the stack
        if tag in _MAKERS:
            return _MAKERS[tag](content)
        if (cls := self._class(tag)) is None:
            raise LookupError(tag)
        if issubclass(cls, Enum):
            return cls(self._read(content))
        value: object = object.__new__(cls)  # `__post_init__` has had its effect
        for name, each in content.items():
            if name not in field_names(cls):
                raise LookupError(name)
            object.__setattr__(value, name, self._read(each))
        return value

    def _name(self, cls: type) -> str:
        return f"{'' if cls.__module__ == self._module else cls.__module__}:{cls.__qualname__}"

    def _tag(self, cls: type, path: _Path) -> str:
        if self._class(name := self._name(cls)) is not cls:
            is_known = is_dataclass(cls) or issubclass(cls, Enum)
            reason = "no module of the machine defines under that name" if is_known else "a machine cannot store"
            raise MachineError(f"{_text(path)} is of the type {cls.__name__}, which {reason}")
        return name

    def _class(self, name: str) -> type | None:
        if name not in self._classes:
            module, _, qualname = name.partition(":")
            cls = self._code.find(module or self._module, qualname)
            if not isinstance(cls, type) or not (is_dataclass(cls) or issubclass(cls, Enum)):
                return None
            if self._name(cls) != name:  # the module has only imported it
                return None
            if not issubclass(cls, Enum):
                require_equality(cls)
            self._classes[name] = cls
        return self._classes[name]


def _declared(annotated: list[type], code: Code) -> list[type]:
    """Return the `annotated` classes, their subclasses, and the classes in the annotations of those."""
    found = list(dict.fromkeys(annotated))
    for cls in found:  # the list grows
        more = code.subclasses(cls)
        with suppress(MachineError):  # a subclass that is never stored may have any field
            for field in shapes_of(cls).values() if is_dataclass(cls) else ():
                more += [each for shape in field.reached() for each in (*shape.classes, *shape.enums)]
        found.extend(each for each in dict.fromkeys(more) if each not in found)
    return found


def _differ_in_fields(state: Shape, code: Code) -> bool:
    """Return whether the dataclasses that may stand in one place of a state always have different fields."""
    shapes = state.reached()
    for shape in shapes:  # the list grows
        rivals = {*shape.classes, *(each for cls in shape.classes for each in code.subclasses(cls))}
        optional = {each.name for cls in rivals for each in fields(cls) if not each.init}  # JSON may have or lack them
        if len({frozenset(each.name for each in fields(cls)) - optional for cls in rivals}) < len(rivals):
            return False
        for cls in rivals:
            with suppress(MachineError):  # a subclass that is never stored may have any field
                shapes += [each for field in shapes_of(cls).values() for each in field.reached() if each not in shapes]
    return True


def _as_list(value: object) -> list[object]:
    if not isinstance(value, deque):
        raise TypeError(value)
    return list(value)


def _is_class_default(value: object, name: str) -> bool:
    return getattr(value, name, None) is getattr(type(value), name, ...)


def _text(path: _Path | None) -> str:
    steps = []
    while path is not None:
        path, step, argument = path
        steps.append(step.format(argument))
    return "".join(reversed(steps))
