"""Finds the commands that the product's messages and help texts name, in the string literals of its source."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from tests.layout import ROOT
from tools.cli_reference import NAMES

_PACKAGES = ("typed_raft", "server", "storage", "kvstore", "protocol", "client_failover")
_PROGRAM = {"command()", "_command()", "COMMAND"}
_SUBCOMMANDS = "|".join({name.split()[0] for name in NAMES})
_COMMAND = re.compile(rf"(?:^ *|['`]|: +)typed-raft ((?:{_SUBCOMMANDS})\b(?: ?[^'`\n ])*)", re.MULTILINE)


class Mention(NamedTuple):
    """A command without the program's name. `{}` stands for what the message inserts."""

    file: str
    command: str
    is_help: bool

    @property
    def key(self) -> str:
        """A whole command line has its file in front. A command that is only named means the same everywhere."""
        return f"{self.file}: {self.command}" if "{}" in self.command else self.command


@cache
def mentions() -> list[Mention]:
    paths = (path for package in _PACKAGES for path in (ROOT / package).rglob("*.py"))
    sources = ((path.name, path.read_text("utf-8")) for path in paths)
    return [
        Mention(name, command, is_help)
        for name, source in sources
        if re.search(r"typed-raft|command\(\)|COMMAND}", source)
        for text, is_help in _texts(ast.parse(source), is_help=False)
        for command in _COMMAND.findall(re.sub(r"{\w+}", "{}", text))
    ]


def _texts(node: ast.AST, *, is_help: bool) -> Iterator[tuple[str, bool]]:
    match node:
        case ast.Expr(value=ast.Constant()) | ast.keyword(arg="prog" | "name"):
            return
        case ast.Constant(value=str(text)):
            yield text, is_help
        case ast.JoinedStr(values=parts):
            yield "".join(map(_part, parts)), is_help
            return
        case ast.keyword(arg="help" | "description" | "epilog"):
            is_help = True
        case ast.AnnAssign(target=ast.Name(id=name)) if name.endswith("EPILOG"):
            is_help = True
    for child in ast.iter_child_nodes(node):
        yield from _texts(child, is_help=is_help)


def _part(part: ast.expr) -> str:
    if isinstance(part, ast.Constant):
        return part.value
    return "typed-raft" if ast.unparse(part.value) in _PROGRAM else "{}"
