"""The display of stored bytes, which may be binary, very long, or made to mislead."""

import codecs
import re
from typing import Final
from urllib.parse import quote

import msgspec

from util.secret_values import masked
from util.terminal import CONTROLS

KEY_SHOWN_MAX: Final = 300
KEY_LINKED_MAX: Final = 8000
"""Maximum bytes of a key that are shown, and of a key that fits into a URL."""

_BY_LETTER: Final = {"\\": "\\", '"': '"', "a": "\a", "b": "\b", "n": "\n", "r": "\r", "t": "\t"}
_BYTE_ESCAPES: Final = {
    **{code: f"\\x{code:02x}" for code in range(256)},
    **{ord(byte): f"\\{letter}" for letter, byte in _BY_LETTER.items()},
}
_UNPRINTABLE: Final = re.compile(f"(?:{CONTROLS.pattern}|[\udc80-\udcff])++")
_ESCAPE: Final = re.compile(r'\\(?:x([0-9a-fA-F]{2})|([\\"abnrt]))')


def shown(content: str, bytes_max: int, size: int = 0, *, is_text: bool = False) -> str:
    """Return Latin-1 `content` as `escaped` does, with secrets masked.

    It is cut after `bytes_max`. An ellipsis marks that, and also `content` that is only the start of `size` bytes.
    """
    is_cut = size > max(len(content), bytes_max)
    content = masked(content)
    is_cut |= len(content) > bytes_max
    return escaped(content[:bytes_max], is_final=not is_cut, is_text=is_text) + ("…" if is_cut else "")


def escaped(content: str, *, is_final: bool = True, is_text: bool = False) -> str:
    """Return Latin-1 `content` as UTF-8 text. Other bytes, control characters and backslashes look as in `redis-cli`.

    `is_text` keeps the backslashes single, for JSON and error messages, which have escapes of their own. Without
    `is_final`, an incomplete last character is dropped.
    """
    text = codecs.getincrementaldecoder("utf-8")("surrogateescape").decode(content.encode("latin-1"), is_final)
    return _UNPRINTABLE.sub(_as_bytes, text if is_text else text.replace("\\", "\\\\"))


def _as_bytes(found: re.Match[str]) -> str:
    return found[0].encode("utf-8", "surrogateescape").decode("latin-1").translate(_BYTE_ESCAPES)


def unescaped(typed: str) -> str:
    """Return the bytes that are shown as `typed`. Both are Latin-1. A backslash that begins no escape is itself."""
    return _ESCAPE.sub(lambda found: chr(int(found[1], 16)) if found[1] else _BY_LETTER[found[2]], typed)


def shown_on_one_line(content: str, bytes_max: int, size: int = 0) -> str:
    """Return `content` like `shown`, with line breaks and tabs escaped too."""
    return shown(content, bytes_max, size).replace("\n", "\\n").replace("\t", "\\t")


def character_end(content: str, end: int) -> int:
    """Return the first position from `end` on that is not within a UTF-8 character."""
    limit = min(len(content), end + 3)
    while end < limit and "\x80" <= content[end] <= "\xbf":
        end += 1
    return end


class KeyName(msgspec.Struct, frozen=True):
    """A key for display, and its exact bytes in percent-encoding; `id` is None if that is too long for a URL."""

    text: str
    id: str | None


def key_name(key: str) -> KeyName:
    """Describe a key, given in Latin-1."""
    exact = quote(key, safe=":", encoding="latin-1") if len(key) <= KEY_LINKED_MAX else None
    return KeyName(shown_on_one_line(key, KEY_SHOWN_MAX), exact)
