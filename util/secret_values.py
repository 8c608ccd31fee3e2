"""The mark of a secret in the JSON of a replicated object, by which logs and the console leave it out."""

import re
from typing import Final

SECRET_KEY: Final = "$secret"  # noqa: S105  # no password
"""The key of the JSON object that stands for a pydantic `SecretStr`: `{"$secret": "text"}`."""

MASK: Final = "**********"

_SECRET: Final = re.compile(rf'("{re.escape(SECRET_KEY)}"\s*:\s*")(?:[^"\\]++|\\.?)*+', re.DOTALL)


def masked(text: str) -> str:
    """Return JSON, or the start of it, with a mask in place of each secret."""
    return _SECRET.sub(rf"\1{MASK}", text) if SECRET_KEY in text else text
