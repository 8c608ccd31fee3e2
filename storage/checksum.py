"""How many records there are, and one checksum over all of them, which needs no order."""

from dataclasses import dataclass
from typing import Final

_MODULUS: Final = 2**63
"""So that it fits into a column."""


@dataclass(slots=True)
class RecordsChecksum:
    """As it was when the records were written only if none is missing, none too many, and none an older one.

    The checksum is the sum of the squares of the records' checksums. Their plain sum would not do: CRC-32 is linear, so
    where two records change alike, it stays what it was far more often than by chance.
    """

    records: int = 0
    checksum: int = 0

    def add(self, *checksums: int) -> None:
        """There are more, of these checksums."""
        self.records += len(checksums)
        self.checksum = (self.checksum + sum([each * each for each in checksums])) % _MODULUS

    def remove(self, *checksums: int) -> None:
        """These are gone."""
        self.records -= len(checksums)
        self.checksum = (self.checksum - sum([each * each for each in checksums])) % _MODULUS
