"""Loading a whole snapshot into an unused database, in bounded memory, for a restore."""

import sqlite3
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from messages.ids import LogIndex, Term
from messages.snapshot import Record
from storage.database.checksum import RecordsChecksum
from storage.database.row_reader import take_records
from storage.database.row_writer import write_rows
from storage.database.rows import State, rows_of_records
from storage.directory.transactions import Transactions
from storage.schema import STAGED

_RECORDS_MAX: Final = 20_000
_BYTES_MAX: Final = 4_000_000
"""Maximum number of records per transaction, and their approximate maximum size."""


def load_snapshot(
    connection: sqlite3.Connection, transactions: Transactions, index: LogIndex, term: Term, records: Iterator[Record]
) -> None:
    """Stage `records`, and make them the snapshot at `index` in one transaction. Raises as `Transactions.commit`."""

    def counted() -> State:
        return replace(transactions.durable, transactions=transactions.durable.transactions + 1)

    def begin() -> tuple[State, int]:
        connection.execute("DROP TABLE IF EXISTS staged")
        connection.execute(STAGED)
        return counted(), 0

    def stage(some: dict[str, str]) -> tuple[State, int]:
        write_rows(connection, "staged", rows_of_records(some.items(), of_cluster=True))
        return counted(), _BYTES_MAX

    def finish() -> tuple[State, int]:
        connection.execute("DROP TABLE records")
        connection.execute("ALTER TABLE staged RENAME TO records")
        total, checksums = RecordsChecksum(), connection.execute("SELECT checksum FROM records")
        while some := checksums.fetchmany(_RECORDS_MAX):
            total.add(*[checksum for (checksum,) in some])
        state = replace(
            counted(),
            term=term,
            first_index=LogIndex(index + 1),
            last_index=index,
            snapshot_index=index,
            snapshot_term=term,
            records=total.records,
            records_checksum=total.checksum,
        )
        return state, 0

    transactions.commit(begin)
    while some := take_records(records, _RECORDS_MAX, _BYTES_MAX):
        transactions.commit(partial(stage, dict(some)), removes=False)
    transactions.commit(finish)
