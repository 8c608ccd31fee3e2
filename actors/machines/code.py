"""A machine's code: the modules of its state and requests, and the user's modules that they import, directly or not.

For the digest, comments, docstrings, layout, paths, and Python's version and options do not count. Installed libraries
are left out. Code that may compute differently than it did in 2.1.0 has another digest than it had there.
"""

import ast
import hashlib
import sys
import warnings
from collections.abc import Collection, Iterator
from decimal import ROUND_HALF_EVEN, Context, DivisionByZero, InvalidOperation, Overflow, getcontext
from importlib import import_module
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from pathlib import Path
from typing import Final, NamedTuple

from actors.machines.errors import MachineError

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})
_NOT_THE_USERS: Final = frozenset({*sys.stdlib_module_names, "__main__", "typed_raft"})
_UNCHANGED: Final = Context(
    28, ROUND_HALF_EVEN, -999_999, 999_999, 1, 0, [], [InvalidOperation, DivisionByZero, Overflow]
)


class _Source(NamedTuple):
    module: str
    path: Path

    @property
    def package(self) -> str:
        return self.module if self.path.stem == "__init__" else self.module.rpartition(".")[0]


class Code:
    """The code of the state class `cls`, and of the `others` of its imported modules. Raises MachineError.

    `serves_others` is True if those add requests to the ones in the state's module.
    With `as_in_2_1`, it has the digest and the `decimal` context that a replica of 2.1.0 had under this interpreter.
    """

    def __init__(
        self, cls: type, others: Collection[str] = (), *, serves_others: bool = False, as_in_2_1: bool = False
    ) -> None:
        digest, trees = hashlib.blake2b(cls.__qualname__.encode(), digest_size=6), dict[_Source, ast.Module]()
        for name in cls.__module__, *others:
            if not (file := getattr(module := sys.modules[name], "__file__", None)):
                reason = "so that the replicas can compare their code"
                raise MachineError(f"{cls.__name__} must be defined in a file, {reason}")
            try:
                _follow(_Source(getattr(module.__spec__, "name", name), Path(file)), cls.__module__, trees)
            except (OSError, SyntaxError) as error:
                raise MachineError(f"the source of {cls.__name__} cannot be read: {error}") from None
        for source, tree in trees.items():
            read = parsed(source.path, sys.flags.optimize) if as_in_2_1 and sys.flags.optimize else tree
            digest.update(ascii(_outline(read)).encode())
        if serves_others:  # the trees may be the same, if the state's module imports those lazily
            digest.update(b"package")
        self.initial_context: Final = _current_context()
        """The `decimal` context as the modules have left it, in which the first state is made."""
        is_own = sys.flags.thread_inherit_context or not (as_in_2_1 or _is_same(self.initial_context, _UNCHANGED))
        self.decimal_context: Final = self.initial_context if is_own else Context(flags=[])
        """The context of requests: the modules' own if they have set one, or else that of a new thread."""
        if not (as_in_2_1 or _is_same(self.decimal_context, Context())):
            digest.update(_settings(self.decimal_context).encode())
        self.digest: Final = digest.hexdigest()
        self._modules: Final = {cls.__module__, *(each.module for each in trees)}
        self._bases: Final = {each.module: _bases(tree) for each, tree in list(trees.items())[1:]}

    def find(self, module: str, qualname: str) -> object:
        """Return what a module of this code has under a dotted name, or None."""
        return _attribute(_loaded(module), qualname) if module in self._modules else None

    def subclasses(self, cls: type) -> list[type]:
        """Return the subclasses that every replica has, so not those of a test."""
        for module, bases in self._bases.items():
            if cls.__name__ in bases:  # a lazy import may not have run in this process
                _loaded(module)
        below: list[type] = cls.__subclasses__()
        own = (each for each in below if each.__module__ in {cls.__module__, *self._modules})
        # With `slots=True`, the class that the decorator has replaced is a subclass too.
        named = [each for each in own if _attribute(sys.modules.get(each.__module__), each.__qualname__) is each]
        return named + [each for subclass in below for each in self.subclasses(subclass)]


def _current_context() -> Context:
    context = getcontext().copy()
    context.clear_flags()
    return context


def _settings(context: Context) -> str:
    traps = sorted(signal.__name__ for signal, is_set in context.traps.items() if is_set)
    return ascii([context.prec, context.rounding, context.Emin, context.Emax, context.capitals, context.clamp, traps])


def _is_same(one: Context, other: Context) -> bool:
    return _settings(one) == _settings(other)


def _loaded(module: str) -> object:
    try:
        return sys.modules.get(module) or import_module(module)
    except Exception as error:
        raise MachineError(f"the machine's module {module} cannot be imported: {error!r}") from error


def _attribute(found: object, qualname: str) -> object:
    for name in qualname.split("."):
        found = getattr(found, name, None)
    return found


def _bases(tree: ast.Module) -> set[str]:
    return {last_name(each) for node in ast.walk(tree) if isinstance(node, ast.ClassDef) for each in node.bases}


def last_name(node: ast.expr | None) -> str:
    """Return `Book` for `Book`, `book.Book` and `"Book"`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name) | ast.Constant(value=str(name)):
            return name.rpartition(".")[2]
        case ast.Subscript(value=value):
            return last_name(value)
        case _:
            return ""


def parsed(path: Path, optimize: int = 0) -> ast.Module:
    """Return the syntax tree of a file, whatever options the interpreter has, such as `-OO` and `-W error`."""
    with warnings.catch_warnings(action="ignore"):
        tree = compile(path.read_bytes(), path, "exec", ast.PyCF_ONLY_AST, dont_inherit=True, optimize=optimize)
    assert isinstance(tree, ast.Module), "a file is no module"
    return tree


def imports(module: str, path: Path, own: str) -> bool:
    """Return whether the module in `path` is the machine's module `own`, or imports it, directly or not."""
    trees: dict[_Source, ast.Module] = {}
    _follow(_Source(module, path), own, trees)
    return any(each.module == own for each in trees)


def _follow(first: _Source, own: str, trees: dict[_Source, ast.Module]) -> None:
    """Add the tree of `first`, and those of all that it imports, breadth first."""
    sources = [first]
    for source in sources:  # the list grows
        if not any((each.path, each.package) == (source.path, source.package) for each in trees):
            trees[source] = parsed(source.path)
            for name in _imported(trees[source], source.package):
                sources.extend(_sources(name, own))


def _outline(node: object) -> object:
    """Return a syntax tree as lists. Empty fields are left out, because each version of Python adds some."""
    if isinstance(node, list):
        return [_outline(each) for each in node if not _is_docstring(each)]
    if isinstance(node, ast.Constant | ast.MatchSingleton):
        return ascii(node.value)
    if isinstance(node, ast.AST):
        return [type(node).__name__, *([name, _outline(each)] for name, each in ast.iter_fields(node) if each)]
    return node


def _is_docstring(node: object) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def _imported(tree: ast.AST, package: str) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom) and node.level <= len(package.split(".") if package else ()):
            module = resolve_name("." * node.level + (node.module or ""), package)
            yield from (f"{module}.{each.name}" for each in node.names)


def _sources(name: str, own: str) -> Iterator[_Source]:
    """Yield each of the user's modules along the dotted `name`, without importing any."""
    parts, folders = name.split("."), None
    for depth, part in enumerate(() if parts[0] in _NOT_THE_USERS else parts):
        # An editable install may have a finder of its own, which knows the top-level package.
        if (spec := PathFinder.find_spec(part, folders) if depth else find_spec(part)) is None:
            return
        path, folders = Path(spec.origin or ""), list(spec.submodule_search_locations or ())
        if path.suffix == ".py" and (_INSTALLED.isdisjoint(path.parts) or parts[0] == own.partition(".")[0]):
            yield _Source(".".join(parts[: depth + 1]), path)
