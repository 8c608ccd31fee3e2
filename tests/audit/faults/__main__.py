"""Finds, for each fault, a seed whose story shows it: `python -m tests.audit.faults [PART_OF_A_NAME]`.

When the code changes, other things happen in the stories, and some fault of the table may need another seed. Where none
is found soon, it needs more trouble in its story: `trouble_s`.
"""

import sys
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from audit.reading.directory import read
from audit.reading.records import Took
from audit.rules.verify import Verdict, verify
from tests.audit.faults.copies import copied, told
from tests.audit.faults.table import FAULTS, Fault


def verdict_on(fault: Fault, seed: int, code: Path) -> Verdict:
    """Run one story, and return the verdict."""
    with TemporaryDirectory() as trails:
        return verify(read(told(fault, seed, code, Path(trails))))


def shows(fault: Fault, verdict: Verdict) -> bool:
    """Whether the guilty actor and message are those of the table, and the rules are broken."""
    if not verdict.divergences or (fault.fails and not verdict.failures):
        return False
    took = verdict.divergences[0].blamed.record
    is_guilty = isinstance(took, Took) and (took.actor, took.type) == fault.guilty
    return is_guilty and fault.breaks <= {violation.rule for violation in verdict.violations}


def main(part: str) -> None:
    """Print the lowest seed, and the blamed actor, for each fault whose name contains `part`."""
    with TemporaryDirectory() as scratch:
        code = copied(Path(scratch))
        for fault in FAULTS:
            if part in fault.name:
                verdicts = ((seed, verdict_on(fault, seed, code)) for seed in count(1))
                seed, verdict = next((seed, verdict) for seed, verdict in verdicts if shows(fault, verdict))
                print(f"{fault.name}: seed {seed}, {verdict.divergences[0].guilty}")


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else "")
