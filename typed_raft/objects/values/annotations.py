"""The resolver of annotations. Every other module, and msgspec and pydantic, get only its results.

A resolved annotation has no alias, `NewType`, type parameter, `Self` or qualifier such as `Final` at any depth, so it
has one reading. Whether such a type can be stored is decided by the closed list in `json_types`.
"""

import builtins
import inspect
import sys
import typing
from annotationlib import Format, get_annotations
from collections.abc import Mapping
from types import GenericAlias, ModuleType
from typing import Annotated, Any, Final, TypeAlias, TypeVar

Variables: TypeAlias = Mapping[object, object]
"""The resolved types of type parameters, and of `Self`. One that cannot be resolved has its error."""

FROZEN_DICT: Final[Any] = getattr(builtins, "frozendict", dict)
DICTS: Final[tuple[type[dict[Any, Any]], ...]] = dict, FROZEN_DICT
"""The classes of mappings in values. `frozendict` is new in Python 3.15, and is no subclass of `dict`."""

_QUALIFIERS: Final = frozenset({Annotated, Final, typing.Required, typing.NotRequired, typing.ReadOnly})


def is_form(value: object) -> bool:
    """Return True for what an annotation is made of: a class, a module, or a construct of `typing`."""
    is_construct = type(value).__module__ in {"typing", "typing_extensions"}
    return is_construct or isinstance(value, type | GenericAlias | ModuleType)


def annotations_of(cls: type) -> Mapping[str, object]:
    """Return the annotations in the body of a class, as they are written."""
    return get_annotations(cls, format=Format.FORWARDREF)


def evaluated(source: Any, owner: type, body: Mapping[str, object]) -> dict[str, Any]:  # noqa: ANN401  # see below
    """Return the annotations of a class, a function or a dict of them, in the `body` of `owner`. Raises NameError.

    A field or method hides no type, so `date: date | None = None` means what its author meant.
    """
    if not (written := source if isinstance(source, dict) else get_annotations(source, format=Format.FORWARDREF)):
        return {}
    home = getattr(sys.modules.get(owner.__module__), "__dict__", {})
    outer = getattr(inspect.unwrap(source) if inspect.isfunction(source) else None, "__globals__", home) | {
        each.__name__: each for it in (owner, source) for each in getattr(it, "__type_params__", ())
    }
    hiding = {it for it in body if is_form(outer.get(it, vars(builtins).get(it))) and not is_form(body[it])}
    if hiding and "__classdict__" in (closure := _closure_of(source)):  # Python would look into the body first
        for name, text in get_annotations(source, format=Format.STRING).items():
            if not hiding.isdisjoint(compile(text, "", "eval").co_names):
                written[name], outer = text, outer | closure
    alone = type(owner.__name__, (), {"__annotations__": written})
    visible = {name: each for name, each in body.items() if name not in hiding}
    return typing.get_type_hints(alone, visible, outer, include_extras=True)


def _closure_of(source: object) -> dict[str, object]:
    """Return the local variables of enclosing functions that the annotations of a class or function use."""
    found = {}
    if cells := getattr(annotate := getattr(source, "__annotate__", None), "__closure__", None):
        for name, cell in zip(getattr(annotate, "__code__").co_freevars, cells, strict=True):  # noqa: B009  # it is Any
            try:
                found[name] = cell.cell_contents
            except ValueError:  # it is assigned later
                continue
    return found


def resolve(annotation: object, variables: Variables | None = None) -> Any:  # noqa: ANN401  # any annotation
    """Return an annotation in its one form, with its metadata. Raises TypeError."""
    try:
        return _resolve(annotation, variables or {})
    except RecursionError:
        remedy = "write Any for plain JSON, or let a record such as a dataclass hold the inner values"
        raise TypeError(f"one of its type aliases contains itself: {remedy}") from None


def _resolve(annotation: Any, variables: Variables) -> Any:  # noqa: ANN401, PLR0911  # any annotation
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    head = annotation if origin is None else origin
    if origin in _QUALIFIERS:
        inner = _resolve(arguments[0], variables)
        return Annotated[inner, *arguments[1:]] if arguments[1:] else inner
    if isinstance(annotation, TypeVar) or annotation is typing.Self:
        if isinstance(given := variables.get(annotation), Exception):
            raise given
        return given if annotation in variables else _default_of(annotation, variables)
    if isinstance(annotation, typing.NewType):
        return _resolve(annotation.__supertype__, {})
    if annotation is Final or annotation is typing.LiteralString:
        return Any if annotation is Final else str
    if type(head).__name__ == "TypeAliasType":
        is_json = (head.__module__, head.__name__) == ("pydantic.types", "JsonValue")
        value = Any if is_json else evaluated({"": head.__value__}, head, {})[""]
        return _resolve(value, _bound(head.__type_params__, [_resolve(each, variables) for each in arguments]))
    if isinstance(annotation, str | typing.ForwardRef):
        raise TypeError(f"the name {annotation!r} is in quotes inside a type argument: write it without")
    if origin is typing.Unpack or (origin is tuple and getattr(annotation, "__unpacked__", False)):
        raise TypeError(f"{annotation} is unpacked: write tuple[A, B] or tuple[A, ...], or one inside the other")
    if origin is typing.Literal or (inner := tuple(_resolve(each, variables) for each in arguments)) == arguments:
        return annotation
    return origin[inner]


def _default_of(variable: Any, variables: Variables) -> object:  # noqa: ANN401  # a TypeVar or Self
    if variable is typing.Self:
        raise TypeError("Self can only be the type of a record's field: write the class's name")
    return _resolve(variable.__default__ if variable.has_default() else variable.__bound__ or Any, variables)


def _bound(parameters: tuple[object, ...], given: list[object]) -> Variables:
    if given and any(isinstance(each, typing.TypeVarTuple) for each in parameters):
        raise TypeError(f"the type parameters {parameters} may take several types each: write plain ones, as in [K, V]")
    return dict(zip(parameters, given, strict=False))


def variables_by_class(annotation: object, outer: Variables, child: type = object) -> dict[type, Variables]:
    """Return the types that a generic record gives to its own type parameters, and to those of each of its bases."""
    cls: Any = typing.get_origin(annotation) or annotation
    if not isinstance(cls, type) or cls is typing.Generic:
        return {}
    given = [_argument(each, outer, child) for each in typing.get_args(annotation)]
    own = _bound(vars(cls).get("__parameters__", ()), given)
    found: dict[type, Variables] = {}
    for base in reversed(vars(cls).get("__orig_bases__", cls.__bases__)):
        found |= variables_by_class(base, own, cls)
    return found | {cls: own}


def _argument(written: object, variables: Variables, child: type) -> object:
    """Resolve a type argument in the statement of the class `child`. An error matters only to a field that uses it."""
    try:
        return resolve(evaluated({"": written}, child, {})[""], variables)
    except (AttributeError, NameError, TypeError) as error:
        return error


def unwrap(annotation: Any) -> tuple[Any, tuple[object, ...]]:  # noqa: ANN401  # any annotation
    """Return a resolved type without its metadata, and the metadata from the inside out."""
    if typing.get_origin(annotation) is Annotated:
        return annotation.__origin__, annotation.__metadata__
    return annotation, ()


def is_sentinel(value: object) -> bool:
    """Return True for a marker such as pydantic's `MISSING`."""
    return type(value).__name__ in {"sentinel", "Sentinel"}
