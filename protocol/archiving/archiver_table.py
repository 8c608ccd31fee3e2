"""The records of archivers, as an archiver reports them and as the nodes exchange them."""

from typing import Annotated, Final, TypeAlias

import msgspec

LOCATION_BYTES_MAX: Final = 500
"""Maximum length of a location."""

Count: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=2**62)]


class Stored(msgspec.Struct, frozen=True, kw_only=True):
    """The last entry that is durable in an archive. `id` differs between its copies. `location` is for people."""

    id: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    location: Annotated[str, msgspec.Meta(max_length=LOCATION_BYTES_MAX)]
    index: Count


class KnownArchiver(Stored, frozen=True, kw_only=True):
    """A cluster's record of an archiver. `revision` counts its returns after it was forgotten."""

    revision: Count = 0
    is_forgotten: bool = False
    current_at_s: Count = 0
    """The latest Unix time at which the archive was behind by at most its interval; 0 if it is unknown."""


class ArchiverTable(msgspec.Struct, frozen=True, kw_only=True):
    """The records of all archivers. `age_resets` counts the commands to forget, each of which voids the known age."""

    archivers: tuple[KnownArchiver, ...] = ()
    age_resets: Count = 0

    @property
    def known(self) -> tuple[KnownArchiver, ...]:
        """The archivers that are not forgotten."""
        return tuple(each for each in self.archivers if not each.is_forgotten)
