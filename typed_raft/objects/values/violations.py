"""The violations of constraints, and pydantic's `ValidationError` that reports them. pydantic is optional."""

from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from contextvars import ContextVar
from functools import cache
from importlib import import_module
from traceback import extract_tb
from typing import Any, Final, NamedTuple

CHANGED: Final = "changed_by_validator"
"""The type of a violation that is no error to pydantic: a validator has returned another value."""

REJECTED: Final = "rejected_by_class"
"""The type of a violation that `__post_init__` or a validator of attrs has raised. Its input is the class's name."""

ASSERTED: Final = "asserted_by_class"
"""The same for a failed `assert`."""


class Violation(NamedTuple):
    """One entry of `ValidationError.errors()`. With `is_hidden`, its input is left out of the message."""

    type: str
    loc: tuple[int | str, ...]
    msg: str
    input: Any
    ctx: dict[str, Any] | None = None
    is_hidden: bool = False

    @property
    def identity(self) -> tuple[str, str, str]:
        """The parts of the violation that stay the same if its value is only moved."""
        return self.type, self.msg, repr(getattr(self.input, "get_secret_value", lambda: self.input)())


invalid_models: Final[ContextVar[list[tuple[object, list[Violation]]] | None]] = ContextVar("invalid", default=None)
"""If it is set, decoding adds each pydantic model that it has built although its validation failed."""


def rejection(error: Exception) -> str:
    """Return the reason why a record's own check has rejected it. An `assert` often has no text but its source."""
    if not isinstance(error, AssertionError):
        return str(error)
    frame = extract_tb(error.__traceback__)[-1]
    return f"`{frame.line or 'assert'}` failed in {frame.name}" + f": {error}" * bool(str(error))


def is_validation_error(error: BaseException) -> bool:
    """Return True for a `pydantic.ValidationError`."""
    return any(
        each.__name__ == "ValidationError" and each.__module__.startswith("pydantic_core")
        for each in type(error).__mro__
    )


def violations_of(error: Any) -> list[Violation]:  # noqa: ANN401  # a `ValidationError`
    """Return the entries of a `ValidationError`."""
    is_hidden = error.args[3] if len(error.args) > 3 else "input_value=" not in str(error)  # `hide_input`
    return [
        Violation(each["type"], each["loc"], each["msg"], each["input"], each.get("ctx"), is_hidden)
        for each in error.errors(include_url=False)
    ]


def take_known(found: Iterable[Violation], known: Counter[tuple[str, str, str]]) -> list[Violation]:
    """Subtract violations from the counts of known identities, and return those for which none was left."""
    new = []
    for each in found:
        known[identity := each.identity] -= 1
        if known[identity] < 0:
            new.append(each)
    return new


@cache
def _annotation_error() -> Any:  # noqa: ANN401  # a class
    """Return the class of a `ValidationError` that is a TypeError too, as every mismatch with an annotation is."""
    return type(
        "ValidationError", (import_module("pydantic_core").ValidationError, TypeError), {"__module__": __name__}
    )


def validation_error(title: str, violations: Sequence[Violation], *, is_type_error: bool = True) -> Exception:
    """Return the `ValidationError` with these entries."""
    core = import_module("pydantic_core")

    def details(violation: Violation) -> dict[str, object]:
        found: dict[str, object] = {"loc": violation.loc, "input": violation.input}
        with suppress(KeyError, TypeError):  # a type of the application's own, or a context that was not sent
            if core.PydanticKnownError(violation.type, violation.ctx).message() == violation.msg:
                return found | {"type": violation.type} | ({"ctx": violation.ctx} if violation.ctx else {})
        return found | {"type": core.PydanticCustomError(violation.type, violation.msg, violation.ctx)}

    cls = _annotation_error() if is_type_error else core.ValidationError
    is_hidden = any(each.is_hidden for each in violations)
    error: Exception = cls.from_exception_data(title, list(map(details, violations)), hide_input=is_hidden)
    return error
