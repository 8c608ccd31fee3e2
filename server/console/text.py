"""The display of stored bytes, which may be binary, very long, or made to mislead."""

import codecs
from typing import Final
from urllib.parse import quote

import msgspec

from util.secret_values import masked
from util.terminal import as_text

KEY_SHOWN_MAX: Final = 300
KEY_LINKED_MAX: Final = 8000
"""Maximum bytes of a key that are shown, and of a key that fits into a URL."""


def shown(content: str, bytes_max: int, size: int = 0) -> str:
    """Return Latin-1 `content` as UTF-8 text, with other bytes and control characters escaped, and secrets masked.

    It is cut after `bytes_max`. An ellipsis marks that, and also `content` that is only the start of `size` bytes.
    """
    is_cut = size > max(len(content), bytes_max)
    content = masked(content)
    is_cut |= len(content) > bytes_max
    decoder = codecs.getincrementaldecoder("utf-8")("backslashreplace")
    return as_text(decoder.decode(content[:bytes_max].encode("latin-1"), final=not is_cut)) + ("…" if is_cut else "")


def shown_on_one_line(content: str, bytes_max: int, size: int = 0) -> str:
    """Return `content` like `shown`, with line breaks and tabs escaped too."""
    return shown(content, bytes_max, size).replace("\n", "\\n").replace("\t", "\\t")


class KeyName(msgspec.Struct, frozen=True):
    """A key for display, and its exact bytes in percent-encoding; `id` is None if that is too long for a URL."""

    text: str
    id: str | None


def key_name(key: str) -> KeyName:
    """Describe a key, given in Latin-1."""
    exact = quote(key, safe=":", encoding="latin-1") if len(key) <= KEY_LINKED_MAX else None
    return KeyName(shown_on_one_line(key, KEY_SHOWN_MAX), exact)
