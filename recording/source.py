"""Source digests, which show whether two processes ran the same code."""

import os
from collections.abc import Iterable, Iterator
from hashlib import sha256
from typing import Final

from util.installation import ROOT, original_source

_PACKAGES: Final = ("actors", "messages", "kvstore", "server", "protocol", "util/work.py")
"""The packages with the actors that a replay runs, and the limits of work by which the store ends a batch."""
_DIGITS: Final = 16


def source_digest() -> str:
    """Return the digest of the code that determines a replica's behaviour. Trails record it."""
    return digest_of(_PACKAGES)[:_DIGITS]


def digest_of(names: Iterable[str]) -> str:
    """Return the SHA-256 of the named root packages and files. It is the same in any checkout and in a wheel."""
    digest = sha256()
    for name in names:
        for file in [name] if name.endswith(".py") else _source_files(name):
            digest.update(file.encode())
            digest.update(original_source(ROOT / file))
    return digest.hexdigest()


def _source_files(directory: str) -> Iterator[str]:
    """Yield the Python files under a directory of `ROOT`, in order. `Path.rglob` would delay each start of a node."""
    for entry in sorted(os.scandir(ROOT / directory), key=lambda entry: entry.name):
        if entry.name.endswith(".py"):
            yield f"{directory}/{entry.name}"
        elif entry.name != "__pycache__" and entry.is_dir(follow_symlinks=False):
            yield from _source_files(f"{directory}/{entry.name}")
