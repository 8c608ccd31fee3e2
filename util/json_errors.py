"""The explanation of a JSON decoder's error."""

import re
from typing import Final

_ESCAPE: Final = re.compile(
    rb"\\(?:ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|(ud[89a-f][0-9a-f]{2})|.)", re.IGNORECASE | re.DOTALL
)


def unpaired_surrogate(text: bytes | str) -> str:
    """Describe the first escape that is half of a character, or return ''. msgspec may call such JSON truncated."""
    data = text.encode(errors="replace") if isinstance(text, str) else text
    found = next((each[0].decode() for each in _ESCAPE.finditer(data) if each[1]), "")
    return found and f"a string has the unpaired surrogate {found}, which is half of a character such as an emoji"


def json_error(text: bytes | str, error: Exception) -> str:
    """Return a decoder's error about `text`, and any unpaired surrogate as a possible cause."""
    return "; ".join(filter(None, (str(error), unpaired_surrogate(text))))
