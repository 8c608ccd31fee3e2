"""A record count and an order-independent checksum over all records of a snapshot."""

from dataclasses import dataclass
from typing import Final, Self

_MODULUS: Final = 2**63
"""Modulus that keeps the checksum within a SQLite integer."""


@dataclass(slots=True)
class RecordsChecksum:
    """The count and combined checksum of a set of records, which detect missing, extra and outdated records.

    The checksum is the sum of the squares of the records' CRCs. A plain sum would not do: CRC-32 is linear, so two
    similar changes would cancel out far more often than by chance.
    """

    records: int = 0
    checksum: int = 0

    @classmethod
    def of_squares(cls, records: int, squares: int) -> Self:
        """Return the checksum of this number of records, given the sum of the squares of their CRCs."""
        return cls(records, squares % _MODULUS)

    def add(self, *checksums: int) -> None:
        """Add records with the given checksums."""
        self.records += len(checksums)
        self.checksum = (self.checksum + sum([each * each for each in checksums])) % _MODULUS

    def remove(self, *checksums: int) -> None:
        """Remove records with the given checksums."""
        self.records -= len(checksums)
        self.checksum = (self.checksum - sum([each * each for each in checksums])) % _MODULUS
