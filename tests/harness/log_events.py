"""Finds the events of the operator's log in the source, for `tools/monitoring_reference.py`.

An event is named in a call of `LogMessage`, of a method that wraps it, or of `getLogger`. A module that passes a
variable to `LogMessage` is also searched for the names that the variable can have.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

ROOT: Final = Path(__file__).resolve().parents[2]
_PACKAGES: Final = ("protocol", "server", "typed_raft", "util")
_EVENT: Final = re.compile(r"[a-z]+\.[a-z_]+")
_WRAPPERS: Final = ("warn", "_say")
_FRAGMENT_WORDS: Final = 6
"""Maximum words of a message that begins with a variable part, and says too little without it."""
_OWN_LOGGERS: Final = "typed_raft"
"""The prefix of the loggers that the library has in a user's program."""


class Site(NamedTuple):
    """A place that logs an event. `message` has `…` for its variable parts, and is empty if it is built elsewhere."""

    event: str
    path: str
    fields: tuple[str, ...]
    message: str


def sites() -> Iterator[Site]:
    """Yield every place that logs an event."""
    for path in sorted(path for package in _PACKAGES for path in (ROOT / package).rglob("*.py")):
        yield from _Module(path).sites()


class _Module:
    def __init__(self, path: Path) -> None:
        self._path: Final = path.relative_to(ROOT).as_posix()
        self._tree: Final = ast.parse(path.read_text("utf-8"))
        self._parents: Final = {child: node for node in ast.walk(self._tree) for child in ast.iter_child_nodes(node)}

    def sites(self) -> Iterator[Site]:
        calls = [node for node in ast.walk(self._tree) if isinstance(node, ast.Call)]
        indirect = [each for each in calls if _callee(each) == "LogMessage" and not _text(each.args[1])]
        for node in ast.walk(self._tree):
            if not isinstance(node, ast.Constant) or not isinstance(event := node.value, str):
                continue
            parent = self._parents[node]
            call = parent if isinstance(parent, ast.Call) else None
            if call and _callee(call) == "LogMessage":
                if node is call.args[1]:
                    yield Site(event, self._path, self._fields(call), self._message(call.args[2]))
            elif not _EVENT.fullmatch(event) or (call and "audit" in ast.unparse(call.func)):
                continue
            elif call and _callee(call) == "getLogger":
                if not event.startswith(_OWN_LOGGERS):
                    yield Site(event, self._path, ("exception",), "")
            elif call and _callee(call) in _WRAPPERS:
                fields = tuple(name for each in (*indirect, call) for name in self._fields(each))
                yield Site(event, self._path, fields, self._message(call.args[call.args.index(node) + 1]))
            elif indirect and not call:
                yield Site(event, self._path, self._fields(indirect[0]), self._message(indirect[0].args[2]))

    def _fields(self, call: ast.Call) -> tuple[str, ...]:
        return tuple(name for each in call.keywords for name in ([each.arg] if each.arg else self._keys(each.value)))

    def _keys(self, mapping: ast.expr) -> Iterator[str]:
        """Yield the keys that a dict of fields can have."""
        if isinstance(mapping, ast.Dict):
            for key, value in zip(mapping.keys, mapping.values, strict=True):
                yield from self._keys(value) if key is None else [_text(key)]
        elif isinstance(mapping, ast.IfExp):
            yield from (*self._keys(mapping.body), *self._keys(mapping.orelse))
        elif isinstance(mapping, ast.Name):
            for each in self._assignments_before(mapping):
                target = each.targets[0]
                if ast.unparse(target) == mapping.id:
                    yield from self._keys(each.value)
                elif isinstance(target, ast.Subscript) and ast.unparse(target.value) == mapping.id:
                    yield _text(target.slice)

    def _message(self, text: ast.expr) -> str:
        if isinstance(text, ast.Name):
            values = [each.value for each in self._assignments_before(text) if ast.unparse(each.targets[0]) == text.id]
            text = values[-1] if values else text
        message = re.sub("…+", "…", _text(text))
        return message if re.match(r"\w", message) or len(message.split()) > _FRAGMENT_WORDS else ""

    def _assignments_before(self, name: ast.Name) -> list[ast.Assign]:
        scope: ast.AST = name
        while not isinstance(scope, ast.FunctionDef | ast.AsyncFunctionDef | ast.Module):
            scope = self._parents[scope]
        found = (each for each in ast.walk(scope) if isinstance(each, ast.Assign) and each.lineno < name.lineno)
        return sorted(found, key=lambda each: each.lineno)


def _callee(call: ast.Call) -> str:
    return ast.unparse(call.func).rpartition(".")[2]


def _text(node: ast.expr) -> str:
    match node:
        case ast.Constant(value=str(text)):
            return text
        case ast.JoinedStr():
            return "".join(_text(each) or "…" for each in node.values)
        case _:
            return ""
