"""The source code that a node's first worker has imported. Later workers import the same, whatever is on disk by then.

Otherwise a `git pull` or `pip install` would take effect on one node, at the next crash of a method. The standard
library, extension modules, data files and modules that an `import` inside a method loads later are not kept.

Forking a worker from a process that has imported the modules would be faster. But the fork would lack any threads that
the modules have started, and would reuse their sockets and random state.
"""

import importlib.util
import linecache
import os
import sys
import zlib
from collections.abc import Sequence
from contextlib import suppress
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path
from types import CodeType, ModuleType
from typing import Final

import msgspec


class _Source(msgspec.Struct, array_like=True):
    path: bytes
    text: bytes
    package_path: list[bytes] | None


class _Loader(SourceFileLoader):
    """The loader of one kept module."""

    def __init__(self, name: str, source: _Source) -> None:
        super().__init__(name, os.fsdecode(source.path))
        self._text: Final = source.text

    def get_source(self, _fullname: str, /) -> str:
        return importlib.util.decode_source(self._text)

    def get_code(self, fullname: str) -> CodeType | None:
        with suppress(OSError):
            if Path(self.path).read_bytes() == self._text:
                return super().get_code(fullname)  # uses the cached bytecode
        lines = self.get_source(fullname).splitlines(keepends=True)
        linecache.cache[self.path] = len(self._text), None, lines, self.path  # for tracebacks
        return compile(self._text, self.path, "exec", dont_inherit=True)


class Sources:
    """An import hook that loads modules from the result of an earlier `dump`, and keeps the source of all others."""

    def __init__(self, dumped: bytes = b"") -> None:
        self._kept: Final[dict[str, _Source]] = (
            msgspec.msgpack.decode(zlib.decompress(dumped), type=dict[str, _Source]) if dumped else {}
        )

    def dump(self) -> bytes:
        """Return all kept modules, compressed."""
        return zlib.compress(msgspec.msgpack.encode(self._kept), 1)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Find a module, as a member of `sys.meta_path`."""
        if name.partition(".")[0] in sys.stdlib_module_names:
            return None
        if name in self._kept:
            return self._spec(name)
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            # Python skips finders that have only `find_module`, such as that of an old `six`.
            if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, path, target)) is not None:
                if type(spec.loader) is not SourceFileLoader:
                    return spec
                return self.file_spec(name, spec.loader.path, spec.submodule_search_locations)
        return None

    def file_spec(self, name: str, path: str, package_path: list[str] | None = None) -> ModuleSpec:
        """Return the specification of a module in a given file. Raises OSError."""
        if name not in self._kept:
            folders = None if package_path is None else list(map(os.fsencode, package_path))
            self._kept[name] = _Source(os.fsencode(path), Path(path).read_bytes(), folders)
        return self._spec(name)

    def _spec(self, name: str) -> ModuleSpec:
        source = self._kept[name]
        folders = source.package_path
        spec = importlib.util.spec_from_file_location(
            name,
            os.fsdecode(source.path),
            loader=_Loader(name, source),
            submodule_search_locations=None if folders is None else list(map(os.fsdecode, folders)),
        )
        assert spec is not None, "a loader was given"
        return spec
