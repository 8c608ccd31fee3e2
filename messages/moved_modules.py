"""Aliases for the modules of `messages.kvstore` that were released directly in `messages`, such as `messages.batch`."""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

_MOVED = {
    f"{__package__}.{name}": f"{__package__}.kvstore.{name}"
    for name in ("batch", "call", "forwarding", "gateway", "sizes", "store")
}


class _AliasImporter:
    """A finder and loader that imports a moved module only when a program asks for its released name."""

    def find_spec(self, fullname: str, _path: object, _target: object = None, /) -> ModuleSpec | None:
        return ModuleSpec(fullname, self) if fullname in _MOVED else None  # type: ignore[arg-type]  # importlib.abc is slow to import

    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(_MOVED[module.__name__])


def keep_importable() -> None:
    """Make the released names of the moved modules importable."""
    sys.meta_path.append(_AliasImporter())
