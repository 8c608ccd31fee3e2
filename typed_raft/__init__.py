"""Typed Raft as one command, `typed-raft`, and one importable name.

Its packages are called `actors`, `messages`, `simulator` and so on. A wheel carries them in the folder `house` in here,
where they meet no other program's module of such a name; in a checkout they lie beside this package.
"""

from pathlib import Path

from util.version import VERSION

__all__ = ["HOUSE", "VERSION"]

_HERE = Path(__file__).resolve().parent

HOUSE = _HERE / "house" if (_HERE / "house").is_dir() else _HERE.parent
"""The folder of the packages, of `node.py` and of `docs`."""
