"""The marks of secrets, by which logs, errors, the console and the files of `audit` leave them out."""

import re
from typing import Final

SECRET_KEY: Final = "$secret"  # noqa: S105  # no password
"""The key of the JSON object that stands for a pydantic `SecretStr`: `{"$secret": "text"}`."""

PASSWORD_MARK: Final = "password#"  # noqa: S105  # no password
"""The prefix of the hash of a password file, in messages and records."""

MASK: Final = "**********"

_SECRET: Final = re.compile(rf'("{re.escape(SECRET_KEY)}"\s*:\s*")(?:[^"\\]++|\\.?)*+', re.DOTALL)
_HASH: Final = re.compile(rb'(%s|\{"hash":")([0-9a-f]{64})' % PASSWORD_MARK.encode())
"""A marked hash, or the one in a `ResetPassword` message."""
_USER_INFO: Final = re.compile(r"(\w\w:/+)(?:[^\s/@]*:\S*|[^\s/]*)@|(?<=:)\S+@(?=[^\s/@]+:\d)")
"""The credentials of a URL, or the password before HOST:PORT. As a path, a URL has only one slash after its scheme."""
_LOGIN: Final = re.compile(r"""(?<![^\s'"])(?:[^\s'"]*:\S.*|[^\s'"]\S*)@""")
_QUERY_PASSWORD: Final = re.compile(r"""([?&,;]password=)\S*?(?=['"]?[.:;]?(?:\s|$))""", re.IGNORECASE)


def masked(text: str) -> str:
    """Return JSON, or the start of it, with a mask in place of each secret."""
    return _SECRET.sub(rf"\1{MASK}", text) if SECRET_KEY in text else text


def secret_end(text: str, position: int) -> int:
    """Return the first position from `position` on at which JSON can be divided, so that `masked` hides both parts."""
    return next((each.end() for each in _SECRET.finditer(text) if each.start() < position < each.end()), position)


def may_hold_password(address: str) -> bool:
    """Return True for a URL or a connection string in place of `host:port`. An error must not quote any part of it."""
    return any(mark in address for mark in ("@", ":/", "="))


def without_url_passwords(message: str) -> str:
    """Return a message with a mask in place of the credentials of each URL that it quotes."""
    return _QUERY_PASSWORD.sub(rf"\1{MASK}", _USER_INFO.sub(rf"\1{MASK}@", message))


def without_logins(message: str) -> str:
    """Return the error for an invalid argument with a mask before each `@`. In other errors, that may be a key."""
    return without_url_passwords(_LOGIN.sub(f"{MASK}@", message))


def without_password_hashes(encoded: bytes) -> bytes:
    """Return encoded trail records with a serial number in place of each hash. Equal hashes get the same number."""
    numbers: dict[bytes, int] = {}
    return _HASH.sub(lambda found: b"%s%064d" % (found[1], numbers.setdefault(found[2], len(numbers))), encoded)
