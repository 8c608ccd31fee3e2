"""Source digests, which show whether two processes ran the same code."""

from collections.abc import Iterable
from hashlib import sha256
from typing import Final

from util.installation import ROOT, original_source

_PACKAGES: Final = ("actors", "messages", "kvstore", "server")
"""The packages with the actors that a replay runs."""
_DIGITS: Final = 16


def source_digest() -> str:
    """Return the digest of the code that determines a replica's behaviour. Trails record it."""
    return digest_of(_PACKAGES)[:_DIGITS]


def digest_of(names: Iterable[str]) -> str:
    """Return the SHA-256 of the named root packages and files. It is the same in any checkout and in a wheel."""
    digest = sha256()
    for name in names:
        for path in [ROOT / name] if name.endswith(".py") else sorted((ROOT / name).rglob("*.py")):
            digest.update(path.relative_to(ROOT).as_posix().encode())
            digest.update(original_source(path))
    return digest.hexdigest()
