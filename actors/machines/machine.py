"""A user's state machine: a dataclass for the state, and a dataclass for each command and each query.

The commands are the dataclasses in the state's module whose method `apply` takes the state, and the queries those whose
method `query` does. The outcome of a request is the JSON `{"result": ...}`, or `{"refused": "..."}` after a ValueError,
or `{"error": "..."}` after any other exception. Nothing is rolled back, so a ValueError after a change is an error too.
"""

import hashlib
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import is_dataclass
from functools import cache
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple, TypeAlias, get_type_hints

from msgspec import Raw, json

from actors.machines.code import digest_of
from actors.machines.errors import MachineError, RefusedError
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
    """The requests of the state class `cls`, and the JSON of its values. Raises MachineError."""

    def __init__(self, cls: object) -> None:
        if not (isinstance(cls, type) and is_dataclass(cls)):
            raise MachineError(f"the state of a machine must be a class with @dataclass, which {cls!r:.60} is not")
        self.cls: Final[type] = cls
        self.name: Final = f"{cls.__module__}:{cls.__qualname__}"
        self._state: Final = Codec(cls, cls.__name__)
        self.requests: Final = {each.cls.__name__: each for each in _requests_of(cls)}
        if not self.requests:
            raise MachineError(f"{cls.__name__} has no requests: {self._rule}")
        try:
            first, second = cls(), cls()
        except TypeError as error:
            raise MachineError(f"each field of {cls.__name__} needs a default: {error}") from None
        if self.snapshot(first) != self.snapshot(second):
            raise MachineError(f"{cls.__name__}() differs from call to call, but all replicas must start alike")
        self.digest: Final = digest_of(cls)

    @property
    def _rule(self) -> str:
        method = f"`def apply(self, state: {self.cls.__name__}) -> ...`"
        return f"a command is a dataclass in the module {self.cls.__module__} with {method}, and a query has `query`"

    def snapshot(self, state: object) -> str:
        """Return the JSON of `state`, which `load` restores exactly. A dict keeps its order."""
        return self._state.dump(state, is_state=True)

    def checksum(self, state: object) -> str:
        """Return a checksum of the JSON of `state`. That is much faster than `snapshot`, which checks each value."""
        try:
            text = json.encode(state)
        except TypeError, ValueError, RecursionError:
            text = self.snapshot(state).encode()  # its error names the field
        return hashlib.blake2b(text, digest_size=6).hexdigest()

    def load(self, snapshot: str) -> Any:  # noqa: ANN401
        """Return the state in a snapshot."""
        return self._state.load(snapshot)

    def encode(self, request: object) -> tuple[Kind, str, str]:
        """Return the kind of a request, its name, and its arguments as JSON."""
        if isinstance(request, type):
            raise MachineError(f"{request.__name__} is a class: send an instance, {request.__name__}(...)")
        name = type(request).__name__
        if (known := self.requests.get(name)) is None or known.cls is not type(request):
            raise MachineError(f"{name} is no request of {self.cls.__name__}: {self._rule}")
        arguments = known.arguments.dump(request)
        self.decode(known.kind, name, arguments)
        return known.kind, name, arguments

    def decode(self, kind: Kind, name: str, arguments: str) -> object:
        """Return the request that `encode` has described."""
        if (known := self.requests.get(name)) is None or known.kind != kind:
            others = ", ".join(f"the {each.kind} {name}" for name, each in self.requests.items())
            raise MachineError(f"{self.cls.__name__} has no {kind} {name[:40]!r}; it has {others}")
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


machine_of: Final[Callable[[type], Machine]] = cache(Machine)
"""Returns the one machine of a state class."""


def machine_from(environment: Mapping[str, str]) -> Machine | None:
    """Import the class in `RAFT_MACHINE`, also from the working directory; None if unset. Raises MachineError."""
    if not (name := environment.get(VARIABLE)):
        return None
    from pkgutil import resolve_name  # noqa: PLC0415  # `node.py` starts faster without it

    if ":" not in name:
        raise MachineError(f"{VARIABLE} must be MODULE:CLASS, such as locks:Locks, not {name!r}")
    if str(Path.cwd()) not in sys.path:
        sys.path.append(str(Path.cwd()))
    try:
        return machine_of(resolve_name(name))
    except Exception as error:
        reason = error if isinstance(error, MachineError) else f"{type(error).__name__}: {error}"
        raise MachineError(f"{VARIABLE}={name} cannot be used: {reason}") from error


def _outcome(kind: str, text: str) -> str:
    return json.encode({kind: text[:300].encode(errors="replace").decode()}).decode()


def _requests_of(state: type) -> Iterator[RequestClass]:
    classes = (each for each in vars(sys.modules[state.__module__]).values() if isinstance(each, type))
    for cls in [each for each in classes if is_dataclass(each)]:
        for kind, method in _METHODS.items():
            where = f"{cls.__name__}.{method}"
            try:
                hints = get_type_hints(getattr(cls, method)) if callable(getattr(cls, method, None)) else {}
            except NameError as error:
                raise MachineError(f"the annotations of {where} cannot be read: {error}") from None
            if [hint for name, hint in hints.items() if name != "return"] != [state]:
                continue
            if all(callable(getattr(cls, each, None)) for each in _METHODS.values()):
                raise MachineError(f"{cls.__name__} has both `apply` and `query`: make it two classes")
            if "return" not in hints:
                raise MachineError(f"{where} needs the type of its result, such as `-> None`")
            yield RequestClass(cls, kind, Codec(cls, cls.__name__), Codec(hints["return"], f"{where}()"))
