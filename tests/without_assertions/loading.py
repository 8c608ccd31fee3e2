"""Runs a module with assertions stripped from the replica, but kept in the simulator and the checkers.

    python -m tests.without_assertions.loading MODULE ARGUMENT...

In virtual time both share one process, so `python -O` would take them from both.
"""

import runpy
import sys
from collections.abc import Sequence
from importlib.abc import MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import CodeType, ModuleType
from typing import Final

REPLICA: Final = frozenset({"actors", "messages", "storage"})
"""The packages that are loaded as with `python -OO`."""


class Stripped(SourceFileLoader):
    """Compiles a module without its assertions and docstrings, whatever is cached of it."""

    def get_code(self, fullname: str) -> CodeType:
        """The module's code."""
        path = self.get_filename(fullname)
        return compile(self.get_data(path), path, "exec", dont_inherit=True, optimize=2)


class Finder(MetaPathFinder):
    """Finds the replica's modules where they are, and has them loaded `Stripped`."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """None for the modules of others, which are found as ever."""
        if fullname.split(".", maxsplit=1)[0] not in REPLICA:
            return None
        spec = PathFinder.find_spec(fullname, path, target)
        if spec is not None and isinstance(spec.loader, SourceFileLoader):
            spec.loader = Stripped(spec.loader.name, spec.loader.path)
        return spec


def run(module: str, arguments: Sequence[str]) -> None:
    """Run a module as `python -m` does; none of the replica's may be loaded yet."""
    early = sorted(REPLICA & sys.modules.keys())
    if early:
        raise ImportError(f"{', '.join(early)} was loaded before, with its assertions; run this in a new process.")
    sys.meta_path.insert(0, Finder())
    sys.argv = [module, *arguments]
    runpy.run_module(module, run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    run(sys.argv[1], sys.argv[2:])
