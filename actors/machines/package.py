"""The search for the modules of a machine's package that define requests.

It reads their source, since importing a script or a web server of the package would run it.
"""

import ast
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from stat import S_ISDIR
from typing import Final

from actors.machines.code import imports, last_name, parsed

_NEVER: Final = re.compile(r"__main__|__pycache__|conftest|tests?|test_.*|.*_tests?")


def modules_with_requests(state: type, methods: Collection[str]) -> dict[str, set[str]]:
    """Return, by module, the dataclasses that have or inherit one of `methods`, annotated with the class `state`."""
    modules, tree_of = dict(_modules_beside(state.__module__)), cache(_tree)
    states, requests, found, known = {state.__name__}, set[str](), dict[str, set[str]](), 0
    texts = {name: _text(path) for name, path in modules.items()}
    while known < (known := len(states) + len(requests)):
        for name, path in modules.items():
            if not _may_matter(texts[name], methods, states, requests):
                continue
            nodes = list(ast.walk(tree_of(path)))
            for names in states, requests:
                names.update([alias for node in nodes for alias, of in _aliases(node) if of in names])
            classes = [node for node in nodes if isinstance(node, ast.ClassDef)]
            defined = [each for each in classes if _is_request(each, methods, states, requests)]
            if defined and (name in found or imports(name, path, state.__module__)):
                requests.update(each.name for each in defined)
                if any(each.decorator_list or each.bases for each in defined):  # or else none is a dataclass
                    found[name] = {each.name for each in defined}
    return found


def _may_matter(text: bytes, methods: Collection[str], states: set[str], requests: set[str]) -> bool:
    """Return False if a module can define neither a request nor an alias. That spares parsing a large package."""
    for name in (each for each in states | requests if each.encode() in text):
        use = rf"def\s+({'|'.join(methods)})\b" if name in states else r"class\s"
        if re.search(rf"{use}|{name}\s+as\b|=[\s(]*\S*{name}(?![\w(])".encode(), text):
            return True
    return False


def _modules_beside(module: str) -> Iterator[tuple[str, Path]]:
    top = module.partition(".")[0]
    for folder in getattr(sys.modules.get(top), "__path__", ()):
        yield from _modules_in(top, Path(folder))


def _modules_in(package: str, folder: Path) -> Iterator[tuple[str, Path]]:
    for path in sorted(folder.iterdir()):
        if path.stem.isidentifier() and not _NEVER.fullmatch(path.stem):
            if path.suffix == ".py":
                yield f"{package}.{path.stem}".removesuffix(".__init__"), path
            elif not path.suffix and S_ISDIR(path.lstat().st_mode):
                with suppress(PermissionError):  # nothing can import from it
                    yield from _modules_in(f"{package}.{path.name}", path)


def _text(path: Path) -> bytes:
    with suppress(PermissionError, FileNotFoundError):  # nothing can import it
        return path.read_bytes()
    return b""


def _tree(path: Path) -> ast.Module:
    with suppress(SyntaxError):  # nothing can import it
        return parsed(path)
    return ast.Module([], [])


def _aliases(node: ast.AST) -> Iterator[tuple[str, str]]:
    match node:
        case ast.alias(name=name, asname=str(alias)):
            yield alias, name
        case ast.Assign(targets=[ast.Name(id=alias)], value=value):
            yield alias, last_name(value)
        case _:
            pass


def _is_request(cls: ast.ClassDef, methods: Collection[str], states: set[str], requests: set[str]) -> bool:
    own = (each.args for each in cls.body if isinstance(each, ast.FunctionDef) and each.name in methods)
    annotations = (parameter.annotation for each in own for parameter in (*each.posonlyargs, *each.args))
    return not (states.isdisjoint(map(last_name, annotations)) and requests.isdisjoint(map(last_name, cls.bases)))
