"""The digest of a machine's code: of its module, and of the user's own modules that it imports, directly or not.

Comments, docstrings, layout, paths and the version of Python do not count. Installed libraries are left out.
"""

import ast
import hashlib
import sys
from collections.abc import Iterator
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from pathlib import Path
from typing import Final

from actors.machines.errors import MachineError

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})
_NOT_THE_USERS: Final = frozenset({*sys.stdlib_module_names, "__main__", "typed_raft"})


def digest_of(cls: type) -> str:
    """Return twelve hexadecimal digits for the state class `cls`. Raises MachineError if a source cannot be read."""
    module = sys.modules[cls.__module__]
    if not (file := getattr(module, "__file__", None)):
        raise MachineError(f"{cls.__name__} must be defined in a file, so that the replicas can compare their code")
    digest, sources = hashlib.blake2b(cls.__qualname__.encode(), digest_size=6), [(Path(file), module.__package__)]
    for path, package in sources:  # the list grows
        try:
            tree = ast.parse(path.read_bytes())
        except (OSError, SyntaxError) as error:
            raise MachineError(f"the source of {cls.__name__} cannot be read: {error}") from None
        digest.update(ascii(_outline(tree)).encode())
        for name in _imported(tree, package or ""):
            sources.extend(each for each in _sources(name, cls.__module__) if each not in sources)
    return digest.hexdigest()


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


def _sources(name: str, own: str) -> Iterator[tuple[Path, str]]:
    """Yield the file and the package of each of the user's modules along the dotted `name`, without importing any."""
    parts, folders = name.split("."), None
    for depth, part in enumerate(() if parts[0] in _NOT_THE_USERS else parts):
        # An editable install may have a finder of its own, which knows the top-level package.
        if (spec := PathFinder.find_spec(part, folders) if depth else find_spec(part)) is None:
            return
        path, folders = Path(spec.origin or ""), list(spec.submodule_search_locations or ())
        if path.suffix == ".py" and (_INSTALLED.isdisjoint(path.parts) or parts[0] == own.partition(".")[0]):
            yield path, ".".join(parts[: depth + bool(folders)])
