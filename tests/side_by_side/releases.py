"""Two source trees in one process. Each has its own modules, and only one's are in `sys.modules` at a time."""

import importlib
import math
import sys
from contextlib import contextmanager
from pathlib import Path

_active = []


class Release:
    """The product in one folder. `api` is its package `typed_raft`."""

    def __init__(self, folder):
        self._folder, self._modules = str(folder := Path(folder).resolve()), {}
        self._packages = {each.parent.name for each in folder.glob("*/__init__.py")} - {"tests"}
        self._take_modules()  # those that the tests' own helpers have imported
        with self.active():
            self.api = importlib.import_module("typed_raft")
            self.schema_of = importlib.import_module("typed_raft.objects.replicated").schema_of
            # Otherwise the machine's load decides how many commands `migrate_object` takes.
            importlib.import_module("typed_raft.objects.execution.migrating")._BATCH_S = math.inf
        assert Path(self.api.__file__).is_relative_to(folder)

    def _take_modules(self):
        names = [name for name in sys.modules if name.partition(".")[0] in self._packages]
        return {name: sys.modules.pop(name) for name in names}

    def _enter(self):
        sys.modules.update(self._modules)
        sys.path.insert(0, self._folder)
        self._count = len(sys.modules)

    def _leave(self):
        sys.path.remove(self._folder)
        is_same = len(sys.modules) == self._count
        self._modules = {name: sys.modules.pop(name) for name in self._modules} if is_same else self._take_modules()

    @contextmanager
    def active(self):
        """Let imports find this release, also inside a call from the other."""
        for outer in _active[-1:]:
            outer._leave()
        _active.append(self)
        self._enter()
        try:
            yield
        finally:
            _active.pop()._leave()
            for outer in _active[-1:]:
                outer._enter()


def memory_of(local):
    """Return the client of a local object, which has its `hashes`."""
    return local._replicated_access.connection.store


class Bridge:
    """A client in one release for a local object of another."""

    def __init__(self, caller, leader, local):
        self._caller, self._leader, self._memory = caller, leader, memory_of(local)

    def execute_command(self, *words, **options):
        try:
            with self._leader.active():
                return self._memory.execute_command(*words, **options)
        except self._leader.api.ObjectError as error:
            raise self._caller.api.ObjectError(str(error)) from None
