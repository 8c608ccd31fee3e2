"""Support for programs that put the deprecated `typed_raft.HOUSE` on their path and import `actors`, `audit` and so on.

Without aliases such a program would load a second copy of each module, whose classes the rest of the code does not
recognize. The wheel build makes each package call `alias_package` when it is imported under its top-level name.
"""

import sys
from collections.abc import Sequence
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType

from util.installation import load_module, module_name


class _AliasImporter(MetaPathFinder, Loader):
    """Resolves the submodules of one top-level package name to the installed modules."""

    def __init__(self, package: str) -> None:
        self._package = package

    def find_spec(
        self, fullname: str, _path: Sequence[str] | None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        if not fullname.startswith(f"{self._package}.") or fullname.endswith(".__main__"):  # `-m` needs the source
            return None
        return ModuleSpec(fullname, self) if find_spec(module_name(fullname)) else None

    def exec_module(self, module: ModuleType) -> None:
        _alias(module.__name__)


def _alias(name: str) -> None:
    """Make `name` an alias of the installed module, and likewise the submodules that are loaded with it.

    A later import of one would bind it in its package again, in place of a function of the same name.
    """
    installed = load_module(name)
    sys.modules[name] = installed
    for loaded, module in tuple(sys.modules.items()):
        if loaded.startswith(f"{module_name(name)}.") and not loaded.endswith(".__main__"):
            sys.modules[name + loaded.removeprefix(module_name(name))] = module


def alias_package(name: str) -> None:
    """Make the top-level package `name` and its submodules aliases of the installed ones."""
    _alias(name)
    sys.meta_path.insert(0, _AliasImporter(name))
