"""A machine's code: the modules of its state and requests, and the user's modules that they import, directly or not.

For the digest, comments, docstrings, layout, paths, and Python's version and options do not count. Installed libraries
are left out.
"""

import ast
import hashlib
import sys
import warnings
from collections.abc import Iterable, Iterator
from decimal import getcontext
from importlib import import_module
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from pathlib import Path
from typing import Final, NamedTuple

from actors.machines.errors import MachineError

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})
_NOT_THE_USERS: Final = frozenset({*sys.stdlib_module_names, "__main__", "typed_raft"})


class _Source(NamedTuple):
    module: str
    path: Path

    @property
    def package(self) -> str:
        return self.module if self.path.stem == "__init__" else self.module.rpartition(".")[0]


class Code:
    """The code of the state class `cls`, and of the `others` of its imported modules. Raises MachineError."""

    def __init__(self, cls: type, others: Iterable[str]) -> None:
        digest, trees = hashlib.blake2b(cls.__qualname__.encode(), digest_size=6), dict[_Source, ast.Module]()
        for name in cls.__module__, *others:
            if not (file := getattr(module := sys.modules[name], "__file__", None)):
                reason = "so that the replicas can compare their code"
                raise MachineError(f"{cls.__name__} must be defined in a file, {reason}")
            try:
                _follow(_Source(getattr(module.__spec__, "name", name), Path(file)), cls.__module__, trees)
            except (OSError, SyntaxError) as error:
                raise MachineError(f"the source of {cls.__name__} cannot be read: {error}") from None
        for tree in trees.values():
            digest.update(ascii(_outline(tree)).encode())
        self.digest: Final = digest.hexdigest()
        self.decimal_context: Final = getcontext().copy()
        """As the modules have left it. Each thread has a context of its own, so an actor's would be the default."""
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


def parsed(path: Path) -> ast.Module:
    """Return the syntax tree of a file, which is the same under `-OO` and `-W error`."""
    with warnings.catch_warnings(action="ignore"):
        return ast.parse(path.read_bytes(), path, optimize=0)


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
