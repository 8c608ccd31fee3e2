"""Annotations and signatures, read without evaluating names that Python 3.14 lets a module define later."""

import inspect
import sys
from collections.abc import Callable, Mapping
from typing import Any, Final

_FORWARD_REFERENCES: Final = 3
"""The value of `annotationlib.Format.FORWARDREF`."""


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature of a function."""
    return inspect.signature(function, **_option("annotation_format"))


def annotations_of(cls: type) -> Mapping[str, object]:
    """Return the annotations in the body of a class."""
    return inspect.get_annotations(cls, **_option("format"))


def _option(name: str) -> dict[str, Any]:
    return {name: _FORWARD_REFERENCES} if sys.version_info >= (3, 14) else {}
