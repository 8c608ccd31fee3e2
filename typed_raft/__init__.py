"""Typed Raft: a replicated key-value store on the Raft consensus protocol.

This package is the public API and the `typed-raft` command. It is the only top-level name that the wheel installs.
Only the names in `__all__` of the modules that `docs/python.md` lists are public.

PYTEST_DONT_REWRITE: this word stops pytest from warning when the package was imported before its plugin.
"""

import warnings
from pathlib import Path
from typing import TYPE_CHECKING

from util.installation import ROOT as _ROOT
from util.version import VERSION

__all__ = ["VERSION"]

HOUSE: Path
"""Deprecated: the directory that contains the implementation packages, `node.py` and `docs`."""

if not TYPE_CHECKING:  # a type checker that sees `__getattr__` accepts every misspelled name

    def __getattr__(name: str) -> object:
        if name != "HOUSE":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        message = "typed_raft.HOUSE is deprecated: import from typed_raft, and start a replica with 'typed-raft node'"
        warnings.warn(message, DeprecationWarning, stacklevel=2)
        return _ROOT
