"""Python names with their arguments.

A line reads `MODULE:NAME first second= * third=`. The arguments before `*` can be passed by position, and those with
`=` are optional. A line without `*` promises only the name.
"""

import enum
import importlib
import inspect
import pkgutil
from collections.abc import Iterable, Iterator

from tests.typed_raft.public_modules import PUBLIC


def offered() -> Iterator[str]:
    """Yield a line for each name in a public module's `__all__`, and for the public members of its classes."""
    for module in map(importlib.import_module, ("typed_raft", *(f"typed_raft.{name}" for name in PUBLIC))):
        for name in module.__all__:
            thing = getattr(module, name)
            members = [each for each in vars(thing) if not each.startswith("_")] if inspect.isclass(thing) else []
            for path in (f"{module.__name__}:{name}", *(f"{module.__name__}:{name}.{each}" for each in members)):
                yield " ".join((path, *arguments_of(pkgutil.resolve_name(path))))


def arguments_of(thing: object) -> list[str]:
    """Return the words after the name. An enum gets none, because its signature depends on the version of Python."""
    if not (inspect.isroutine(thing) or inspect.isclass(thing)) or isinstance(thing, enum.EnumType):
        return []
    try:
        parameters = inspect.signature(thing).parameters.values()
    except ValueError:
        return []
    words = [(each.kind, each.name + ("" if each.default is each.empty else "=")) for each in parameters]
    positional = [word for kind, word in words if kind <= inspect.Parameter.POSITIONAL_OR_KEYWORD]
    return [*positional, "*", *(word for kind, word in words if kind == inspect.Parameter.KEYWORD_ONLY)]


def breaks(lines: Iterable[str]) -> Iterator[str]:
    """Yield a message for each way in which a program that relies on these lines would fail."""
    for path, *before in map(str.split, lines):
        try:
            now = arguments_of(pkgutil.resolve_name(path)) or ["*"]
        except ImportError, AttributeError:
            yield f"{path} is gone"
            continue
        if not before:
            continue
        old, new = ([word.rstrip("=") for word in words] for words in (before, now))
        yield from (f"{path} no longer takes `{name}`" for name in old if name not in new)
        yield from (f"{path} now requires `{word}`" for word in now if not word.endswith("=") and word not in before)
        positional = old[: old.index("*")]
        if new[: len(positional)] != positional:
            yield f"{path} no longer takes ({', '.join(positional)}) by position"
