"""The transport of a method's exception to its caller as JSON, which names the types of its values."""

import sys
import traceback
from contextlib import suppress
from functools import lru_cache
from importlib import import_module
from pathlib import Path
from types import MemberDescriptorType
from typing import Any, Final, NamedTuple

import msgspec

from protocol.objects import ABORTED, NO_METHOD, RAISED
from typed_raft.objects.errors import ObjectError, RemoteError
from typed_raft.objects.lazy_names import own_attribute, search_lazy_imports
from typed_raft.objects.values.annotations import DICTS
from typed_raft.objects.values.codec import Codec, CopyCodec
from typed_raft.objects.values.violations import Violation, is_validation_error, validation_error, violations_of
from util.typed_json import decode_json

NEEDS_WRITE: Final = f"{ABORTED} UNSAVED"
"""The first words of the reply to a read-only call that has generated a value. The call can be sent as `OCALL`."""

_OWN_FILES: Final = str(Path(__file__).parents[1])
_CAUSES: Final = {"value_error": ValueError, "assertion_error": AssertionError}
"""The exceptions of validators that pydantic keeps in the context of an entry, by the type of that entry."""

_VIOLATIONS_MAX: Final = 1000
"""Maximum number of entries of a `ValidationError` that are sent."""

TEXT_MAX: Final = 10_000
"""Maximum length of an exception's message, of its traceback, and of the JSON of each argument and attribute."""

_CONTAINERS: Final[dict[str, Any]] = {each.__name__: each for each in list[type]([list, tuple, set, frozenset, *DICTS])}


class TypedValue(NamedTuple):
    """A value and its class. `module` is empty for the module of the object's class."""

    module: str
    type: str
    json: msgspec.Raw


class Unsent:
    """The placeholder for a value in an exception that could not be sent. Only its description is known."""

    def __init__(self, description: str) -> None:
        self._description: Final = description

    def __repr__(self) -> str:
        return f"<not sent: {self._description}>"


class _Violation(msgspec.Struct):
    type: str
    loc: tuple[int | str, ...]
    msg: str
    input: tuple[TypedValue | None, object]
    ctx: dict[str, tuple[TypedValue | None, object]] | None
    is_hidden: bool


class _Invalid(msgspec.Struct):
    """The content of a `pydantic.ValidationError`."""

    title: str
    violations: list[_Violation]


class _Raised(msgspec.Struct, kw_only=True):
    type: str
    module: str
    """Empty for the module of the object's class, which may be `__main__` for the caller but not for the node."""
    message: str
    args: list[object]
    attributes: dict[str, object]
    traceback: str
    typed_args: list[TypedValue | None]
    typed_attributes: dict[str, TypedValue | None]
    invalid: _Invalid | None = None


def encode_error(error: BaseException, home: str) -> bytes:
    """Return the error reply for an exception of a method whose class is defined in the module `home`."""
    kind, described = type(error), traceback.TracebackException.from_exception(error)
    described.stack[:] = [frame for frame in described.stack if not frame.filename.startswith(_OWN_FILES)]
    attributes, args, invalid = attributes_of_error(error), error.args, None
    if is_validation_error(error):  # a caller without pydantic gets a TypeError or a RemoteError
        args, invalid = (str(described),), _invalid(error, home)
        kind = TypeError if isinstance(error, TypeError) else kind
    raised = _Raised(
        type=kind.__qualname__,
        module="" if kind.__module__ == home else kind.__module__,
        message=_printable(str(described))[:TEXT_MAX],
        args=[_plain(each) for each in args],
        attributes={name: _plain(value) for name, value in attributes.items()},
        typed_args=[describe(each, home) for each in args],
        typed_attributes={name: describe(value, home) for name, value in attributes.items()},
        traceback=_printable("".join(described.format()))[-TEXT_MAX:].rstrip(),
        invalid=invalid,
    )
    return f"{RAISED} ".encode() + msgspec.json.encode(raised)


def _invalid(error: Any, home: str) -> _Invalid:  # noqa: ANN401  # pydantic is optional
    def sent(value: object) -> tuple[TypedValue | None, object]:
        return describe(value, home), _plain(str(value) if isinstance(value, Exception) else value)

    violations = [
        _Violation(
            each.type,
            tuple(part if isinstance(part, int) else _printable(part) for part in each.loc),
            _printable(each.msg)[:TEXT_MAX],
            sent(each.input),
            None if each.ctx is None else {name: sent(value) for name, value in each.ctx.items()},
            each.is_hidden,
        )
        for each in violations_of(error)[:_VIOLATIONS_MAX]
    ]
    return _Invalid(error.title, violations)


def attributes_of_error(error: BaseException) -> dict[str, object]:
    """Return an exception's attributes, with its slots and those of built-in classes, such as `filename`."""
    found = {}
    for cls in type(error).__mro__:
        for name, member in vars(cls).items():
            if isinstance(member, MemberDescriptorType) and not name.startswith("__") and hasattr(error, name):
                value = getattr(error, name)
                if cls.__module__ != "builtins" or (value is not None and cls is not AttributeError):
                    found[name] = value
    return found | vars(error)


def _printable(text: str) -> str:
    return text.encode("utf-8", "backslashreplace").decode()


def _plain(value: object) -> object:
    with suppress(Exception):
        if len(encoded := msgspec.json.encode(value)) <= TEXT_MAX:
            return msgspec.Raw(encoded)
    return _printable(value if isinstance(value, str) else repr(value))[:TEXT_MAX]


def decode_error(reply: str, home: str) -> Exception | None:
    """Return the exception for an error reply; None if the reply is not specific to objects."""
    word, _, text = reply.partition(" ")
    if word in {NO_METHOD, ABORTED}:
        return ObjectError(text)
    if reply.removeprefix("ERR ").startswith("unknown command 'OCALL"):
        return ObjectError("the server has no replicated objects: connect to a typed-raft node with --objects")
    if word != RAISED:
        return None
    raised = decode_json(text, _Raised)
    error = _rebuild_invalid(raised, home) or _rebuild(raised, home) or RemoteError(f"{raised.type}: {raised.message}")
    notes = vars(error).get("__notes__")
    vars(error)["__notes__"] = [*(notes if isinstance(notes, list) else ()), f"In the method:\n{raised.traceback}"]
    return error


def _rebuild_invalid(raised: _Raised, home: str) -> Exception | None:
    """Build a `ValidationError`, if this process can import pydantic."""
    if raised.invalid is None:
        return None
    violations = []
    for each in raised.invalid.violations:
        ctx = None if each.ctx is None else {name: _value(*pair, home) for name, pair in each.ctx.items()}
        if ctx and each.ctx and (cause := _CAUSES.get(each.type)) and isinstance(ctx.get("error"), Unsent):
            ctx["error"] = cause(each.ctx["error"][1])
        violations.append(Violation(each.type, each.loc, each.msg, _value(*each.input, home), ctx, each.is_hidden))
    with suppress(Exception):
        error = validation_error(raised.invalid.title, violations, is_type_error=raised.type == "TypeError")
        vars(error).update(raised.attributes)
        return error
    return None


def _rebuild(raised: _Raised, home: str) -> Exception | None:
    """Build an exception whose class the program imports. Its `__init__` may take other values than `args`."""
    with suppress(Exception):
        kind: Any = find_class(raised.module, raised.type, home)
        if not issubclass(kind, Exception):
            return None
        args = [_value(*pair, home) for pair in zip(raised.typed_args, raised.args, strict=True)]
        attributes = {key: _value(raised.typed_attributes[key], each, home) for key, each in raised.attributes.items()}
        if any(isinstance(each, Unsent) for each in (*args, *attributes.values())):
            names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
            kind = type(kind.__name__, (kind,) if issubclass(kind, RemoteError) else (RemoteError, kind), names)
        error: Exception = kind(*args) if raised.module == "builtins" else kind.__new__(kind)
        for name, value in ("args", tuple(args)), *attributes.items():
            object.__setattr__(error, name, value)  # a frozen dataclass has its own `__setattr__`
        return error
    return None


def _value(typed: TypedValue | None, plain: object, home: str) -> object:
    with suppress(Exception):
        if typed is not None:
            return rebuild(typed, home)
    return Unsent(str(plain))


def describe(value: object, home: str) -> TypedValue | None:
    """Return a value with its type; None if it is too large, or would not read back the same."""
    with suppress(Exception):
        if len((typed := _describe(value, home)).json) <= TEXT_MAX:
            return typed
    return None


def _describe(value: Any, home: str) -> TypedValue:  # noqa: ANN401  # any value
    kind: type = type(value)
    if kind in _CONTAINERS.values():
        encoded = msgspec.json.encode([_describe(each, home) for each in (value.items() if kind in DICTS else value)])
    else:
        encoded = _codec(kind).encode_checked(value)
    return TypedValue("" if kind.__module__ == home else kind.__module__, kind.__qualname__, msgspec.Raw(encoded))


def rebuild(typed: TypedValue, home: str) -> object:
    """Return the value of `describe`. Raises an exception if this process has not imported its class."""
    if typed.module == "builtins" and typed.type in _CONTAINERS:
        parts = decode_json(typed.json, list[TypedValue])
        return _CONTAINERS[typed.type](rebuild(each, home) for each in parts)
    if typed[:2] == ("builtins", "NoneType"):
        return None
    return _codec(find_class(typed.module, typed.type, home)).decode_whole(typed.json)


def find_class(module: str, name: str, home: str) -> type:
    """Return a class of a module that the program imports, if only lazily. Raises KeyError or TypeError."""
    if (module := module or home) not in sys.modules:
        search_lazy_imports(module, home)
    found: object = import_module(module) if module in sys.modules else None  # another thread may be importing it
    for part in name.split("."):
        found = own_attribute(found, part)
    if not isinstance(found, type):
        raise TypeError(f"{module}.{name} is no class")
    return found


@lru_cache(256)
def _codec(kind: type) -> Codec:
    return CopyCodec(kind, "A value of an exception")
