"""Annotations and signatures, with names that a module defines later, and pydantic's `Field`."""

import inspect
from annotationlib import Format
from collections.abc import Callable, Mapping
from functools import wraps
from typing import Annotated, Any

from typed_raft.objects.values.annotations import evaluated
from typed_raft.objects.values.records import is_field_info


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature of a function."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)


def _fields_of(function: Callable[..., object]) -> dict[str, Any]:
    parameters = signature_of(function).parameters.values()
    return {each.name: each.default for each in parameters if is_field_info(each.default)}


def hints_of(function: Callable[..., object], owner: type = object, body: Mapping[str, object] = {}) -> dict[str, Any]:
    """Return the annotations of a method in a class's body, with the constraints of its defaults. Raises NameError."""
    hints = evaluated(function, owner, body)
    return hints | {name: Annotated[hints[name], field] for name, field in _fields_of(function).items()}


def is_required(parameter: inspect.Parameter) -> bool:
    """Return True if a call must give an argument for a parameter."""
    default = parameter.default
    return bool(default.is_required()) if is_field_info(default) else default is parameter.empty


def with_field_defaults(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a method that gets the default of each `Field` instead of the `Field` itself."""
    if not (fields := _fields_of(function)):
        return function
    names = list(signature_of(function).parameters)

    @wraps(function)
    def wrapper(*arguments: object, **keywords: object) -> object:
        for name in fields.keys() - keywords.keys() - set(names[: len(arguments)]):
            if fields[name].is_required():
                raise TypeError(f"{function.__qualname__} needs the argument {name!r}")
            keywords[name] = fields[name].get_default(call_default_factory=True)
        return function(*arguments, **keywords)

    return wrapper
