"""A Griffe extension that prepares the public API for the reference that mkdocstrings renders."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

import griffe

PACKAGE: Final = "typed_raft"


class PublicApi(griffe.Extension):
    """Shows what a caller needs, and leaves out what only the implementation uses."""

    def on_package(self, *, pkg: griffe.Module, **_: object) -> None:
        """Edit the package once it is loaded, after the internal packages that it takes names from."""
        if pkg.name != PACKAGE or pkg.docstring is None:
            return
        pkg.docstring.value = pkg.docstring.value.partition("PYTEST_DONT_REWRITE")[0]
        # At run time this name is both the decorator and the module of the command line.
        pkg.members["command"] = griffe.Alias("command", f"{PACKAGE}.objects.replicated.command", parent=pkg)
        for module in (pkg, *(each for each in pkg.members.values() if isinstance(each, griffe.Module))):
            module.exports = sorted(module.exports or (), key=lambda name: _rank(module[str(name)]))
            for member in _public(module):
                _tidy(member)


def _public(module: griffe.Module) -> Iterator[griffe.Object]:
    for name in module.exports or ():
        member = module[str(name)]
        yield member.final_target if member.is_alias else member


def _rank(member: griffe.Object) -> int:
    """Functions come first, then classes, exceptions, and variables."""
    if member.is_class:
        return 2 if member.name.endswith("Error") else 1
    return 0 if member.is_function else 3


def _tidy(member: griffe.Object | griffe.Alias) -> None:
    if isinstance(member, griffe.Function):
        for parameter in member.parameters:
            parameter.default = _literal(parameter.default, member)
    elif isinstance(member, griffe.Class):
        has_constructor = "__init__" in member.members
        for name, inner in list(member.members.items()):
            is_in_signature = "dataclass" in member.labels and inner.is_attribute
            is_special = name.startswith("__") and name not in {"__init__", "__enter__", "__aenter__"}
            if not inner.is_alias and not inner.has_docstring and (is_in_signature or is_special):
                del member.members[name]
            elif isinstance(inner, griffe.Attribute) and has_constructor and "dataclass" not in member.labels:
                inner.value = None  # an expression of the constructor's body
            else:
                _tidy(inner)


def _literal(default: str | griffe.Expr | None, function: griffe.Function) -> str | griffe.Expr | None:
    """The value of a default that names a constant, which the reference does not list."""
    if isinstance(default, griffe.ExprName) and default.name.isupper():
        with suppress(KeyError):  # of a package that is not in `preload_modules`
            value = function.modules_collection[default.canonical_path].value
            return value if isinstance(value, str) else default
    return default
