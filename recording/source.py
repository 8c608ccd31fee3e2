"""Source digests, which tell whether two processes ran the same code."""

from collections.abc import Iterable
from hashlib import sha256
from typing import Final

from util.installation import ROOT, original_source

_PACKAGES: Final = ("actors", "messages")
_DIGITS: Final = 16


def source_digest() -> str:
    """The digest of the code that decides what a replica does. Trails record it."""
    return digest_of(_PACKAGES)[:_DIGITS]


def digest_of(names: Iterable[str]) -> str:
    """The SHA-256 of root packages and root files; the same on every machine, in a checkout and in a wheel."""
    digest = sha256()
    for name in names:
        for path in [ROOT / name] if name.endswith(".py") else sorted((ROOT / name).rglob("*.py")):
            digest.update(path.relative_to(ROOT).as_posix().encode())
            digest.update(original_source(path))
    return digest.hexdigest()
