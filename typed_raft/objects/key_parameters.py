"""The parameters that a command uses only as keys of Maps. A change of unit elsewhere cannot alter their meaning.

A call's values cannot show this, because an amount may equal a key. So it is read from the command's source, and any
use that is not recognized counts as another use.
"""

import ast
import inspect
import linecache
from collections.abc import Callable, Collection, Iterator
from functools import cache
from typing import Final

_READERS_OF_LOCALS: Final = frozenset({"locals", "vars", "eval", "exec"})


@cache
def key_parameters(function: Callable[..., object], maps: frozenset[str]) -> frozenset[str]:
    """Return the parameters that a method only looks up in the fields `maps`, or passes to a timer."""
    function = inspect.unwrap(function, stop=_is_foreign)  # `with_field_defaults` only passes arguments on
    if (definition := _definition_of(function)) is None:
        return frozenset()
    if not (positional := definition.args.posonlyargs + definition.args.args):
        return frozenset()
    owner, *parameters = (each.arg for each in (*positional, *definition.args.kwonlyargs))
    nodes = [node for statement in definition.body for node in ast.walk(statement)]
    keys = [key for node in nodes for key in _keys_in(node, owner, maps)]
    keys += [part for key in keys if isinstance(key, ast.Tuple) for part in key.elts]
    others = {node.id for node in nodes if isinstance(node, ast.Name) and node not in keys}
    return frozenset(() if others & _READERS_OF_LOCALS else set(parameters) - others)


def _is_foreign(function: Callable[..., object]) -> bool:
    return function.__globals__.get("__package__") != __package__


def _keys_in(node: ast.AST, owner: str, maps: Collection[str]) -> Iterator[ast.expr]:
    def is_member(expression: ast.expr, names: Collection[str]) -> bool:
        return any(ast.unparse(expression) == f"{owner}.{name}" for name in names)

    match node:
        case (
            ast.Subscript(holder, key)
            | ast.Compare(key, [ast.In() | ast.NotIn()], [holder])
            | ast.Call(ast.Attribute(holder, "get" | "pop" | "setdefault"), [key, *_])
        ) if is_member(holder, maps):
            yield key
        case ast.Call(callee, [_, _, *arguments], keywords) if is_member(callee, ("call_later", "call_at")):
            yield from (*arguments, *(each.value for each in keywords))  # that timer gets the same check


def _definition_of(function: Callable[..., object]) -> ast.FunctionDef | None:
    """Parse a function. Its module's loader is asked first, because the file may have changed since a node started."""
    code, spec = function.__code__, function.__globals__.get("__spec__")
    try:
        if spec is not None and hasattr(spec.loader, "get_source"):
            module = ast.parse(spec.loader.get_source(spec.name) or "")
        else:
            module = ast.parse("".join(linecache.getlines(code.co_filename)))
    except (ImportError, SyntaxError):
        return None
    found = (each for each in ast.walk(module) if isinstance(each, ast.FunctionDef) and each.name == code.co_name)
    return next((each for each in found if _first_line(each) == code.co_firstlineno), None)


def _first_line(definition: ast.FunctionDef) -> int:
    return min((each.lineno for each in definition.decorator_list), default=definition.lineno)
