"""A user's state machine: a dataclass for the state, and a dataclass for each command and each query.

The commands are the dataclasses in the state's module or package whose method `apply` takes the state, and the queries
those whose method `query` does. The outcome of a request is the JSON `{"result": ...}`, or `{"refused": "..."}` after a
ValueError, or `{"error": "..."}` after any other exception. Nothing is rolled back, so a ValueError after a change is
an error too.

Stored data runs as it was written: its digest shows whether the code is to run as in 2.1.0.
"""

import hashlib
import sys
from annotationlib import Format, get_annotations
from collections.abc import Callable, Iterator, Mapping
from dataclasses import is_dataclass
from decimal import localcontext
from functools import cache, cached_property
from importlib import import_module
from inspect import isabstract, unwrap
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final, Literal, NamedTuple, TypeAlias, get_type_hints

from msgspec import Raw, json

from actors.machines.code import Code
from actors.machines.errors import MachineError, RefusedError
from actors.machines.package import modules_with_requests
from actors.machines.snapshots import Snapshots
from actors.machines.values import Codec

VARIABLE: Final = "RAFT_MACHINE"

Kind: TypeAlias = Literal["command", "query"]

_METHODS: Final[dict[Kind, str]] = {"command": "apply", "query": "query"}
_ARGUMENTS_BYTES_MAX: Final = 30_000
_RESULT_BYTES_MAX: Final = {"command": 8_000, "query": 30_000}
"""A datagram quotes JSON once, which may double it. That of a snapshot quotes a command's result twice."""


class RequestClass(NamedTuple):
    """A class of commands or of queries."""

    cls: type
    kind: Kind
    arguments: Codec
    result: Codec


class Machine:
    """The requests of the state class `cls`, and the JSON of its values. Raises MachineError.

    With `as_in_2_1`, only the requests in the state's module count, and the rest of its package is not imported.
    """

    def __init__(self, cls: object, *, as_in_2_1: bool = False) -> None:
        if not (isinstance(cls, type) and is_dataclass(cls)):
            raise MachineError(f"the state of a machine must be a class with @dataclass, which {cls!r:.60} is not")
        self.cls: Final[type] = cls
        self.name: Final = f"{cls.__module__}:{cls.__qualname__}"
        self.as_in_2_1: Final = as_in_2_1
        others = [] if as_in_2_1 else _imported_modules(cls)
        found = _requests_of(cls, others)
        serves_others = any(module != cls.__module__ for module, *_ in found.values())
        self._code: Final = Code(cls, others, serves_others=serves_others, as_in_2_1=as_in_2_1)
        self.digest: Final = self._code.digest
        self._state: Final = Snapshots(cls, self._code)
        self.requests: Final = {
            name: RequestClass(
                each, kind, Codec(each, name, self._code), Codec(result, f"{name}.{_METHODS[kind]}()", self._code)
            )
            for name, (_, each, kind, result) in found.items()
        }
        if not self.requests:
            raise MachineError(f"{cls.__name__} has no requests: {self._rule}")
        try:
            first, second = self.new_state(), self.new_state()
        except TypeError as error:
            raise MachineError(f"each field of {cls.__name__} needs a default: {error}") from None
        if self.snapshot(first) != self.snapshot(second):
            raise MachineError(f"{cls.__name__}() differs from call to call, but all replicas must start alike")

    @property
    def _rule(self) -> str:
        method = f"`def apply(self, state: {self.cls.__name__}) -> ...`"
        place = f"the module {self.cls.__module__} or its package"
        return f"a command is a dataclass in {place} with {method}, and a query has `query`"

    @cached_property
    def omission(self) -> str:
        """A sentence if other modules of the state's package have requests that are not served; otherwise empty."""
        own = vars(sys.modules[self.cls.__module__]).keys()
        modules = modules_with_requests(self.cls, _METHODS.values()) if self.as_in_2_1 else {}
        omitted = [module for module, names in modules.items() if module != self.cls.__module__ and names - own]
        reason = "the stored data was written without them"
        return f"The requests in {', '.join(omitted)} are not served, because {reason}" if omitted else ""

    def _explained(self, text: str) -> MachineError:
        """Return an error with `text` and the `omission`, which may be its cause."""
        return MachineError(f"{text}. {self.omission}" if self.omission else text)

    def new_state(self) -> Any:  # noqa: ANN401
        """Return the state before the first command."""
        with localcontext(self._code.initial_context):
            return self.cls()

    def snapshot(self, state: object, *, checks_annotations: bool = True) -> str:
        """Return the JSON of `state`, which `load` restores exactly. A dict keeps its order.

        A value that contradicts its annotation is a bug for a test to report, but no reason for a replica to stop.
        """
        return self._state.dump(state, checks_annotations=checks_annotations)

    def outline(self, state: object) -> str:
        """Return JSON by which states can be compared. That is faster than `snapshot`, but `load` cannot read it."""
        return self._state.outline(state).decode()

    def checksum(self, state: object) -> str:
        """Return a checksum of the `outline` of `state`."""
        return hashlib.blake2b(self._state.outline(state), digest_size=6).hexdigest()

    def load(self, snapshot: str) -> Any:  # noqa: ANN401
        """Return the state in a snapshot."""
        return self._state.load(snapshot)

    def encode(self, request: object) -> tuple[Kind, str, str]:
        """Return the kind of a request, its name, and its arguments as JSON."""
        if isinstance(request, type):
            raise MachineError(f"{request.__name__} is a class: send an instance, {request.__name__}(...)")
        name = type(request).__name__
        if (known := self.requests.get(name)) is None or known.cls is not type(request):
            raise self._explained(f"{name} is no request of {self.cls.__name__}: {self._rule}")
        arguments = known.arguments.dump(request)
        self.decode(known.kind, name, arguments)
        return known.kind, name, arguments

    def decode(self, kind: Kind, name: str, arguments: str) -> object:
        """Return the request that `encode` has described."""
        if (known := self.requests.get(name)) is None or known.kind != kind:
            others = ", ".join(f"the {each.kind} {name}" for name, each in self.requests.items())
            raise self._explained(f"{self.cls.__name__} has no {kind} {name[:40]!r}; it has {others}")
        if len(arguments.encode()) > _ARGUMENTS_BYTES_MAX:
            raise MachineError(f"{name} has more than {_ARGUMENTS_BYTES_MAX:,} bytes of JSON")
        return known.arguments.load(arguments)

    def execute(
        self, state: object, kind: Kind, name: str, arguments: str, refusals: list[ValueError] | None = None
    ) -> tuple[str, Exception | None]:
        """Execute a request. Return its outcome, and the exception if that is an `error`. `refusals` gets a refusal's.

        An exception is an outcome, or else one command could stop all replicas at every restart.
        """
        request, before = self.decode(kind, name, arguments), self.checksum(state)
        try:
            try:
                with localcontext(self._code.decimal_context):
                    value = getattr(request, _METHODS[kind])(state)
            except ValueError as refusal:
                if self.checksum(state) != before:
                    advice = "check first, or return the failure as a result"
                    raise MachineError(f"{name} changed the state and then raised {refusal!r}: {advice}") from refusal
                if refusals is not None:
                    refusals.append(refusal)
                return _outcome("refused", str(refusal) or type(refusal).__name__), None
            result = self.requests[name].result.dump(value)
            if len(result.encode()) > (bytes_max := _RESULT_BYTES_MAX[kind]):
                raise MachineError(f"{name} was executed, but its result has more than {bytes_max:,} bytes of JSON")  # noqa: TRY301
        except MemoryError:  # the other replicas may have had enough
            raise
        except Exception as error:  # noqa: BLE001
            return _outcome("error", str(error) if isinstance(error, MachineError) else repr(error)), error
        return f'{{"result":{result}}}', None

    def result(self, name: str, outcome: str) -> Any:  # noqa: ANN401
        """Return the result in an outcome of the request `name`. Raises RefusedError, or MachineError for an error."""
        ((kind, content),) = json.decode(outcome, type=dict[str, Raw]).items()
        if kind != "result":
            raise (RefusedError if kind == "refused" else MachineError)(json.decode(content))
        return self.requests[name].result.load(bytes(content).decode())

    @property
    def label(self) -> str:
        """The name and the digest, as a trail has them."""
        return f"{self.name}@{self.digest}"


def digest_in_2_1(cls: type) -> str:
    """Return the digest of the machine that runs `as_in_2_1`."""
    return Code(cls, as_in_2_1=True).digest


@cache
def _machine_of(cls: type, stored: str) -> Machine:
    return Machine(cls, as_in_2_1=bool(stored) and is_dataclass(cls) and stored == digest_in_2_1(cls))


def machine_of(cls: type | Machine) -> Machine:
    """Return the one machine of a state class. A replay passes a machine of its own."""
    return cls if isinstance(cls, Machine) else _machine_of(cls, "")


def machine_from(environment: Mapping[str, str], stored: str = "") -> Machine | None:
    """Import the class in `RAFT_MACHINE`, also from the working directory; None if unset. Raises MachineError.

    The digest of `stored` data decides whether it runs as in 2.1.0. Without data, `MODULE:CLASS@DIGEST` may do that.
    """
    if not (name := environment.get(VARIABLE)):
        return None
    from pkgutil import resolve_name  # noqa: PLC0415  # `node.py` starts faster without it

    if ":" not in name:
        raise MachineError(f"{VARIABLE} must be MODULE:CLASS, such as locks:Locks, not {name!r}")
    if str(Path.cwd()) not in sys.path:
        sys.path.append(str(Path.cwd()))
    path, _, named = name.partition("@")
    try:
        machine = _machine_of(resolve_name(path), stored or named)
    except Exception as error:
        reason = error if isinstance(error, MachineError) else f"{type(error).__name__}: {error}"
        raise MachineError(f"{VARIABLE}={name} cannot be used: {reason}{_file_note(name)}") from error
    if named and not stored and named != machine.digest:
        raise MachineError(f"{VARIABLE}={name} names other code than {machine.label}: run it, or remove @{named}")
    return machine


def _file_note(name: str) -> str:
    """Name the file that was loaded: the user's `queue.py` loses to the standard library's."""
    module = name.partition(":")[0]
    while module and module not in sys.modules:
        module = module.rpartition(".")[0]
    if not module:
        return ""
    top = sys.modules.get(first := module.partition(".")[0])
    note = f". The module {module} is {getattr(sys.modules[module], '__file__', None) or 'not a file'}"
    loaded = {Path(each).resolve() for each in (getattr(top, "__file__", None), *getattr(top, "__path__", ())) if each}
    own = [each for each in Path().iterdir() if each.name in {first, f"{first}.py"}]
    return f"{note}, not your {own[0]}: rename yours" if own and loaded.isdisjoint(map(Path.resolve, own)) else note


def _outcome(kind: str, text: str) -> str:
    return json.encode({kind: text[:300].encode(errors="replace").decode()}).decode()


def _imported_modules(state: type) -> list[str]:
    """Import the modules of the state's package that have requests, and return their names."""
    try:
        modules = sorted(modules_with_requests(state, _METHODS.values()))
        for each in modules:
            import_module(each)
    except (Exception, SystemExit) as error:
        raise MachineError(f"a module with requests of {state.__name__} cannot be imported: {error!r}") from error
    return modules


def _requests_of(state: type, others: list[str]) -> dict[str, tuple[str, type, Kind, object]]:
    """Return, by name, the module that has each request, its class, its kind and the type of its result.

    A request in the state's module hides any other of its name.
    """
    found: dict[str, tuple[str, type, Kind, object]] = {}
    own = sys.modules[state.__module__]
    for module in own, *(sys.modules[each] for each in others if each != state.__module__):
        for cls in [each for each in vars(module).values() if isinstance(each, type) and is_dataclass(each)]:
            for kind, result in () if isabstract(cls) else _methods_of(cls, state):
                if module is own or cls.__name__ not in found:
                    found[cls.__name__] = module.__name__, cls, kind, result
                elif (first := found[cls.__name__][1]) is not cls and found[cls.__name__][0] != own.__name__:
                    places = f"{first.__module__} and {cls.__module__}"
                    raise MachineError(f"{places} both have a request named {cls.__name__}: rename one")
    return found


def _methods_of(cls: type, state: type) -> Iterator[tuple[Kind, object]]:
    for kind, method in _METHODS.items():
        where = f"{cls.__name__}.{method}"
        try:
            hints = _hints(getattr(cls, method), state) if callable(getattr(cls, method, None)) else {}
        except (NameError, AttributeError, TypeError, SyntaxError) as error:
            raise MachineError(f"the annotations of {where} cannot be read: {error}") from None
        if [hint for name, hint in hints.items() if name != "return"] != [state]:
            continue
        if all(callable(getattr(cls, each, None)) for each in _METHODS.values()):
            raise MachineError(f"{cls.__name__} has both `apply` and `query`: make it two classes")
        if "return" not in hints:
            raise MachineError(f"{where} needs the type of its result, such as `-> None`")
        yield kind, hints["return"]


def _hints(method: Callable[..., object], state: type) -> dict[str, Any]:
    """Return the annotations of a method, also if its module imports the state only under `TYPE_CHECKING`."""
    try:
        return get_type_hints(method)
    except NameError:
        texts = SimpleNamespace(__annotations__=get_annotations(method, format=Format.STRING))
        return get_type_hints(texts, vars(sys.modules[state.__module__]) | getattr(unwrap(method), "__globals__", {}))
