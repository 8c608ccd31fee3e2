"""A record count and an order-independent checksum over all records of a snapshot."""

from dataclasses import dataclass
from typing import Final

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

    def add(self, *checksums: int) -> None:
        """Add records with the given checksums."""
        self.records += len(checksums)
        self.checksum = (self.checksum + sum([each * each for each in checksums])) % _MODULUS

    def remove(self, *checksums: int) -> None:
        """Remove records with the given checksums."""
        self.records -= len(checksums)
        self.checksum = (self.checksum - sum([each * each for each in checksums])) % _MODULUS
