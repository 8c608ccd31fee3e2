"""The values of `--objects`: `MODULE` or `FILE.py`, each optionally with `:CLASS`."""

import hashlib
import importlib
import importlib.util
import sys
from collections.abc import Iterable
from pathlib import Path
from types import ModuleType

from typed_raft.objects.errors import ObjectError
from typed_raft.objects.lazy_names import import_lazy_names
from typed_raft.objects.replicated import Replicated, schema_of, stored_name
from typed_raft.objects.timers import Timer, TimerInfo
from typed_raft.objects.worker.sources import Sources


def option_for(classes: Iterable[type[Replicated]]) -> str:
    """Return the value of `--objects` with which a child of this process imports these classes."""
    return ",".join(f"{_source_of(cls)}:{cls.__name__}" for cls in classes)


def _source_of(cls: object) -> str:
    if not (isinstance(cls, type) and issubclass(cls, Replicated)):
        raise TypeError(f"objects must be a list of subclasses of typed_raft.Replicated, but it has {cls!r}.")
    schema_of(cls)
    module, name = sys.modules.get(cls.__module__), cls.__name__
    file, spec = getattr(module, "__file__", None), getattr(module, "__spec__", None)
    if file is None or getattr(module, name, None) is not cls or not (spec or Path(file).is_file()):
        raise ValueError(f"A node must import {name}: define it at the top level of a .py file.")
    if spec and spec.name != "__main__" and _is_importable(spec.name):
        return str(spec.name)
    if "," in (path := str(Path(file).absolute())):
        raise ValueError(f"A node must import {name}, but its path has a comma: move it to a module.")
    return path


def _is_importable(name: str) -> bool:
    """Return True if a new process finds the module. A test runner may have loaded it from outside `sys.path`."""
    top = name.partition(".")[0]
    return any(finder.find_spec(top, None) for finder in sys.meta_path)


def load_classes(option: str, sources: Sources) -> dict[str, type[Replicated]]:
    """Import the classes that `--objects` names, and return them by name. Raises what the user's modules raise."""
    found: dict[str, type[Replicated]] = {}
    modules: dict[str, ModuleType] = {}
    complete: set[str] = set()
    for entry in filter(None, map(str.strip, option.split(","))):
        source, colon, wanted = entry.rpartition(":")
        if not (colon and wanted.isidentifier()):
            source, wanted = entry, ""
        module = modules[source] = modules.get(source) or _import(source, sources)
        classes = [
            each
            for name, each in vars(module).items()
            if isinstance(each, type) and issubclass(each, Replicated) and each is not Replicated
            if wanted in {"", name}
        ]
        if not classes:
            place = getattr(module, "__file__", None) or source
            raise ObjectError(f"{place} has no subclass of typed_raft.Replicated{wanted and f' named {wanted}'}")
        for cls in classes:
            import_lazy_names((each.__module__ for each in cls.__mro__), complete)
            schema_of(cls)
            if (other := found.setdefault(name := stored_name(cls), cls)) is not cls:
                raise ObjectError(f"{other.__module__} and {cls.__module__} both define {name}; rename one")
    if not found:
        raise ObjectError("it names no module")
    return found


def _import(source: str, sources: Sources) -> ModuleType:
    if not (source.endswith(".py") or "/" in source):
        return importlib.import_module(source)
    path = Path(source).absolute()
    loaded = sys.modules.get(path.stem)
    if loaded is not None and getattr(loaded, "__file__", None) == str(path):
        return loaded
    name = path.stem if loaded is None else f"{path.stem}_objects"
    spec = sources.file_spec(name, str(path), [str(path.parent)] if path.stem == "__init__" else None)
    assert spec.loader is not None
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    sys.path.insert(0, str(path.parent))
    spec.loader.exec_module(module)
    return module


def digest_of(cls: type[Replicated]) -> str:
    """Return a digest of the user's files that define a class, its bases and the records in its fields."""
    records = [record for field in schema_of(cls).fields.values() for record in field.values.traits.records]
    bases = [base for base in cls.__mro__ if issubclass(base, Replicated) and base is not Replicated]
    digest = hashlib.sha256()
    for module in dict.fromkeys(each.__module__ for each in (*bases, *records) if each not in {Timer, TimerInfo}):
        file = getattr(sys.modules.get(module), "__file__", None)
        if file is not None and Path(file).is_file():
            digest.update(Path(file).read_bytes().replace(b"\r\n", b"\n"))
    return digest.hexdigest()[:12]
