"""Deliberate bugs in the journal, which its tests must catch. The fuzzer cannot, because it simulates the storage."""

import shutil
import subprocess
import sys

import pytest

from tests.layout import ROOT
from tests.mutants.mutant import Edit, mutated
from tests.sizes import sampled

JOURNAL, VIEW, OPENING, TRANSACTIONS = (
    f"storage/directory/{name}.py" for name in ("journal", "view", "opening", "transactions")
)
POWER, RULES = "test_power_failures.py", "test_journal.py"

MUTANTS = {
    "record is not synced": (POWER, JOURNAL, "os.O_RDWR | os.O_DSYNC", "os.O_RDWR"),
    "records share a sector": (POWER, JOURNAL, "size + -size % BLOCK_BYTES", "size + -size % 512"),
    "stale round is replayed": (POWER, JOURNAL, "record[0] == (transactions, len(rows))", "record[0][1] == len(rows)"),
    "checksum is ignored": (POWER, JOURNAL, "if zlib.crc32(record[_CHECKSUM_BYTES:]) !=", "if 0 >"),
    "transaction omits the journal": (POWER, TRANSACTIONS, "write_entries(self._connection, self._journal.rows)", "0"),
    "vote goes to the journal": (POWER, "storage/sqlite.py", "|= not self._is_dirty", "= True"),
    "version precedes the file": (POWER, TRANSACTIONS, "= self.prepare_version()", "= self.needed_version"),
    "start forgets the journal": (POWER, OPENING, "journal.open(view.journaled)", "journal.open(())"),
    "round outlasts a failed commit": (RULES, TRANSACTIONS, "        self._journal.end_round()\n", ""),
    "write error is ignored": (RULES, TRANSACTIONS, "if error.errno not in NO_SPACE:", "if False:"),
    "watermark omits records": (RULES, TRANSACTIONS, "transactions, len(self._journal.rows))", "transactions)"),
    "start lowers the watermark": (RULES, OPENING, "transactions, len(journal.rows))", "transactions)"),
    "later records are ignored": (RULES, VIEW, "(latest := journal.latest(disk)) > at_least", "False"),
    "any file is the journal": (RULES, VIEW, "not journal.belongs_to(disk)", "False"),
    "reader trusts one read": (RULES, JOURNAL, "_record_at(self._earlier,", "_record_at(self._data,"),
    "start trusts the page cache": (RULES, "storage/sqlite.py", "storage.empty_journal()  #", "#"),
    "version is read twice": (RULES, TRANSACTIONS, "self.version = version\n", "self.version = self.needed_version\n"),
    "start does not sync": (RULES, OPENING, "full_sync(file.fileno())", "pass"),
    "damaged record stays": (RULES, JOURNAL, "self._records.append(record)", "pass"),
}


def edit_of(name: str) -> Edit:
    _, file, right, wrong = MUTANTS[name]
    return Edit(file=file, right=right, wrong=wrong)


def test_each_mutant_matches_the_source() -> None:
    for edit in map(edit_of, MUTANTS):
        mutated(edit, (ROOT / edit.file).read_text())


@pytest.mark.processes
@pytest.mark.parametrize("name", sampled(MUTANTS, every=6))
@pytest.mark.repeat
def test_mutant_of_the_journal_is_caught(name: str, tmp_path) -> None:
    shutil.copytree(ROOT / "storage", tmp_path / "storage", ignore=shutil.ignore_patterns("__pycache__"))
    path = tmp_path / edit_of(name).file
    path.write_text(mutated(edit_of(name), path.read_text()))
    program = f"import sys; sys.path.append({str(ROOT)!r}); import storage, pytest; sys.exit(pytest.main(sys.argv[1:]))"
    tests = ROOT / "tests" / "storage" / MUTANTS[name][0]
    command = [sys.executable, "-c", program, "-x", "--tb=no", "-p", "no:cacheprovider", str(tests)]
    done = subprocess.run(command, cwd=tmp_path, check=False, capture_output=True, text=True, timeout=600)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout
