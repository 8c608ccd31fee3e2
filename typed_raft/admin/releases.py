"""The releases that support each data version."""

from typing import Final

from messages.versions import NEWEST

_OLDEST_RELEASES: Final = {0: "0.1.0", 11: "0.2.0", 13: "0.3.0", 14: "0.4.0", 15: "0.7.0", 16: "0.8.0", 17: "0.10.0"}
"""The release that is needed from each data version on."""


def oldest_release(version: int) -> str | None:
    """Return the oldest release that supports a data version; None if that is newer than this release."""
    return None if version > NEWEST else _OLDEST_RELEASES[max(each for each in _OLDEST_RELEASES if each <= version)]
