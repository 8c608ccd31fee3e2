"""Damage to the files of real nodes, and the `scrub` command that finds it."""

import subprocess
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from storage.database.checksum import RecordsChecksum
from storage.database.connection import connect_with, state_of
from storage.database.migrate_v1 import insert_state
from storage.database.rows import record_checksum
from storage.schema import DATABASE
from tests.harness.nodes import ROOT, Node


def database_of(node: Node) -> Path:
    """Return the path of a node's database."""
    return next(node.directory.glob("*/raft.sqlite"))


def flip(node: Node, offset: int, bit: int = 0, name: str = DATABASE) -> None:
    """Flip one bit of a node's database, or of another file beside it."""
    with database_of(node).with_name(name).open("r+b", buffering=0) as file:
        file.seek(offset)
        (byte,) = file.read(1)
        file.seek(offset)
        file.write(bytes([byte ^ 1 << bit]))


def flip_in(node: Node, text: bytes, bit: int = 0, *, start: int = 0) -> bool:
    """Flip a bit in each copy of `text` in a node's database, of which some may be unused. False if there is none."""
    content, offset = database_of(node).read_bytes(), start - 1
    while (offset := content.find(text, offset + 1)) >= 0:
        flip(node, offset + len(text) // 2, bit)
    return text in content[start:]


def plant(node: Node, old: bytes, new: bytes) -> None:
    """Replace a text in one record of a stopped node's snapshot, and make all checksums match."""
    with closing(connect_with(database_of(node), "mode=rw")) as database:
        find = "SELECT rowid, name, content FROM records WHERE instr(name || content, ?)"
        row, name, content = database.execute(find, (old.decode(),)).fetchall()[0]
        name, content = name.replace(old, new), content.replace(old, new)
        change = "UPDATE records SET name = ?, content = ?, checksum = ? WHERE rowid = ?"
        database.execute(change, (name.decode(), content.decode(), record_checksum(name, content), row))
        total, state = RecordsChecksum(), state_of(database)
        assert state is not None
        total.add(*(each for (each,) in database.execute("SELECT checksum FROM records")))
        database.execute("DELETE FROM state")
        insert_state(database, replace(state, records_checksum=total.checksum))


def stored_records(node: Node) -> int:
    """Return the number of records in a node's snapshot."""
    with closing(connect_with(database_of(node), "mode=ro")) as database:
        return int(database.execute("SELECT records FROM state").fetchone()[0])


def scrub(node: Node) -> tuple[int, dict[str, str]]:
    """Run `typed-raft scrub`, and return its exit code and the results for each address."""
    command = (sys.executable, "-m", "typed_raft", "scrub", node.name)
    done = subprocess.run(command, cwd=ROOT, check=False, capture_output=True, text=True, timeout=600)
    rows = (line.split() for line in done.stdout.splitlines() if line.startswith("0"))
    return done.returncode, {row[1]: " ".join(row[2:]) for row in rows}
