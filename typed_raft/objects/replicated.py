"""`Replicated`, `command` and `query`: the declaration of a class, and the execution of one call of it."""

import inspect
import typing
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial, update_wrapper
from typing import TYPE_CHECKING, Any, ClassVar, Concatenate, Final, Generic, ParamSpec, Self, TypeVar, cast, overload

import msgspec

from kvstore.objects import NO_METHOD, Found, MethodCall, MethodResult, Reader
from typed_raft.objects.errors import encode_error
from typed_raft.objects.handles import Client, Handle, LocalHandle, RemoteHandle
from typed_raft.objects.schema import Field, Schema, Signature, check_function, field_of
from typed_raft.objects.state import State

P = ParamSpec("P")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)


class BoundMethod(Generic[P, R_co]):
    """A command or query of an object: call it, or await its `aio`."""

    __slots__ = ("_method", "_owner")

    def __init__(self, method: "Method[P, R_co]", owner: "Replicated") -> None:
        self._method: Final = method
        self._owner: Final = owner

    def __call__(self, *arguments: P.args, **keywords: P.kwargs) -> R_co:
        """Run the method on the leader. Inside another method of the object, this is an ordinary call."""
        access = self._owner._replicated_access
        if isinstance(access, State):
            return self._method.function(self._owner, *arguments, **keywords)
        return cast("R_co", access.call(self._method.name, arguments, keywords))

    async def aio(self, *arguments: P.args, **keywords: P.kwargs) -> R_co:
        """Run the method on the leader without blocking the event loop."""
        access = self._owner._replicated_access
        if isinstance(access, State):
            return self(*arguments, **keywords)
        return cast("R_co", await access.call_async(self._method.name, arguments, keywords))


class Method(Generic[P, R_co]):
    """The descriptor that `command` and `query` return."""

    def __init__(self, function: Callable[Concatenate[Any, P], R_co], *, is_query: bool) -> None:
        check_function(function)
        update_wrapper(self, function)
        self.function: Final = function
        self.is_query: Final = is_query
        self.name = function.__name__

    def __set_name__(self, _owner: type, name: str) -> None:
        self.name = name

    def __call__(self, owner: "Replicated", /, *arguments: P.args, **keywords: P.kwargs) -> R_co:
        """Call the method through its class, as in `Base.method(self)`."""
        return BoundMethod(self, owner)(*arguments, **keywords)

    @overload
    def __get__(self, owner: None, _class: type, /) -> Self: ...
    @overload
    def __get__(self, owner: "Replicated", _class: type | None = None, /) -> BoundMethod[P, R_co]: ...
    def __get__(self, owner: "Replicated | None", _class: type | None = None, /) -> Self | BoundMethod[P, R_co]:
        return self if owner is None else BoundMethod(self, owner)


def command(function: Callable[Concatenate[Any, P], R]) -> Method[P, R]:
    """Mark a method that may change the state. It runs on the leader, atomically; an exception undoes its changes."""
    return Method(function, is_query=False)


def query(function: Callable[Concatenate[Any, P], R]) -> Method[P, R]:
    """Mark a method that only reads the state. Its result is linearizable, and it writes no log entry."""
    return Method(function, is_query=True)


class _FieldAccess:
    """The descriptor of a declared field."""

    def __init__(self, name: str, default: object) -> None:
        self._name: Final = name
        self.default: Final = default

    def __get__(self, owner: "Replicated | None", _class: type | None = None) -> object:
        return self if owner is None else owner._replicated_access.get(self._name)


class Replicated:
    """The base of a class whose annotated fields are stored in the cluster, and whose methods run on the leader."""

    _replicated_access: State | Handle
    _replicated_schema: ClassVar[Schema | None] = None

    def __init__(self) -> None:
        name = type(self).__name__
        raise TypeError(f"Use {name}.open(store, name) for an object in a cluster, or {name}.local() in a unit test.")

    def __init_subclass__(cls, **keywords: object) -> None:
        super().__init_subclass__(**keywords)
        _check_attributes(cls)
        cls._replicated_schema = None
        with suppress(NameError):  # an annotation names a class that is defined later
            cls._replicated_schema = _build_schema(cls)

    @classmethod
    def open(cls, store: Client, name: str) -> Self:
        """Return the object `name` in the cluster of the client `store`. It needs no creation, and sends nothing."""
        return _instance(cls, RemoteHandle(cls, schema_of(cls), store, name))

    @classmethod
    def local(cls) -> Self:
        """Return a new object in this process's memory, with the same rules but no time limit, for unit tests."""
        return _instance(cls, LocalHandle(cls, schema_of(cls), partial(execute, cls, "this process")))

    if not TYPE_CHECKING:  # a type checker that sees `__setattr__` accepts every misspelled name

        def __setattr__(self, name: str, value: object) -> None:
            if name in schema_of(type(self)).fields:
                self._replicated_access.set(name, value)
            elif isinstance(setter := getattr(type(self), name, None), property):
                setter.__set__(self, value)
            else:
                raise AttributeError(f"{type(self).__name__} has no field {name!r}: declare it with an annotation.")

        def __delattr__(self, name: str) -> None:
            raise AttributeError(f"{type(self).__name__}.{name} cannot be deleted: assign a value instead.")


_Object = TypeVar("_Object", bound=Replicated)


def _instance(cls: type[_Object], access: State | Handle) -> _Object:
    made = object.__new__(cls)
    vars(made)["_replicated_access"] = access
    return made


def _check_attributes(cls: type[Replicated]) -> None:
    annotated = inspect.get_annotations(cls)
    for name in ("open", "local"):
        if name in annotated or isinstance(vars(cls).get(name), Method):
            raise TypeError(f"{cls.__name__}.{name} would hide Replicated.{name}(): choose another name.")
    if "__init__" in vars(cls):
        raise TypeError(f"{cls.__name__} must not define __init__: give its fields defaults, or write a command.")
    for name, value in vars(cls).items():
        is_code = callable(value) or hasattr(value, "__get__") or name.startswith(("__", "_abc_"))
        is_inherited = any(name in inspect.get_annotations(base) for base in cls.__mro__)
        if not (is_code or is_inherited or name.isupper()):
            hint = f"{name}: {type(value).__name__} = ..."
            raise TypeError(f"{cls.__name__}.{name} needs an annotation: '{hint}', or ClassVar for a constant.")


def _build_schema(cls: type[Replicated]) -> Schema:
    """Check the types of a class, and install the descriptors of its fields."""
    fields: dict[str, Field] = {}
    defaults: dict[str, object] = {}
    for name, annotation in typing.get_type_hints(cls, include_extras=True).items():
        default = getattr(cls, name, msgspec.NODEFAULT)
        defaults[name] = default.default if isinstance(default, _FieldAccess) else default
        if not name.startswith("_replicated_") and (field := field_of(cls.__name__, name, annotation, defaults[name])):
            fields[name] = field
    methods = {name: each for field in fields.values() for name, each in field.queries.items()}
    for name, method in inspect.getmembers_static(cls, lambda each: isinstance(each, Method)):
        hints = typing.get_type_hints(method.function, include_extras=True)
        methods[name] = Signature(method.function, f"{cls.__name__}.{name}", hints, is_query=method.is_query)
    for name in fields:
        setattr(cls, name, _FieldAccess(name, defaults[name]))
    return Schema(fields, methods)


def schema_of(cls: type[Replicated]) -> Schema:
    """Return the fields and methods of a class. Raises TypeError if an annotation cannot be resolved."""
    if cls._replicated_schema is None:
        try:
            cls._replicated_schema = _build_schema(cls)
        except NameError as error:
            raise TypeError(f"An annotation in {cls.__name__} must be defined in its module: {error}.") from None
    return cls._replicated_schema


def refusal(text: str) -> MethodResult:
    """Return the result of a call of a class or method that is missing."""
    return MethodResult(reply=f"{NO_METHOD} {text}".encode().decode("latin-1"), is_error=True)


def execute(
    cls: type[Replicated], place: str, call: MethodCall, read: Reader, ahead: Mapping[str, Found]
) -> MethodResult:
    """Run one call against the state that `read` provides. `place` names the node in a refusal."""
    schema, name = schema_of(cls), call.method.encode("latin-1").decode("utf-8", "replace")
    method = schema.methods.get(name)
    if method is None:
        remedy = "check the name, or restart every node with the code that has it"
        return refusal(f"the class {cls.__name__} of {place} has no command, query or field {name!r}: {remedy}")
    if call.is_read_only and not method.is_query:
        return refusal(f"{cls.__name__}.{name} is a command on {place}: use OCALL, or upgrade the caller's code")
    state = State(cls.__name__, schema.fields, read, ahead, is_query=method.is_query)
    try:
        returned = method.function(_instance(cls, state), **method.decode_arguments(call.arguments.encode("latin-1")))
        return MethodResult(reply=method.result.encode_checked(returned).decode("latin-1"), writes=state.writes())
    except BaseException as error:
        if isinstance(error, KeyboardInterrupt):
            raise
        return MethodResult(reply=encode_error(error, cls.__module__).decode("latin-1"), is_error=True)
    finally:
        state.is_running = False
