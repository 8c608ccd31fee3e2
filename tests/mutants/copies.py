"""Injects a mutant into a copy of the code, and runs seeds on that copy."""

import shutil
import subprocess
import sys
from importlib.util import cache_from_source
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import msgspec

from simulator.explore.shrinking.shrinking import SECONDS
from tests.mutants.mutant import Mutant, mutated_files, scenarios_for
from tests.mutants.recorded_trial import RecordedTrial
from tests.mutants.trial import Trial

ROOT: Final = Path(__file__).resolve().parents[2]

_NEEDED: Final = (
    "messages",
    "actors",
    "storage",
    "trail",
    "recording",
    "linearizability",
    "protocol",
    "client_failover",
    "kvstore",
    "server",
    "audit",
    "simulator",
    "typed_raft",
    "util",
    "tests/__init__.py",
    "tests/mutants/__init__.py",
    "tests/mutants/recorded_trial.py",
    "tests/mutants/trial.py",
    "tests/without_assertions/__init__.py",
    "tests/without_assertions/loading.py",
)
_BEING_COMPILED: Final = "*.pyc.*"
"""Bytecode is copied too, except while it is being written: compiling takes longer than catching most mutants."""
_TIMEOUT_S: Final = 3600.0


def copied(mutant: Mutant | None, to: Path) -> None:
    """Copy the code to the directory `to`, with `mutant` in it, if there is one."""
    for name in _NEEDED:
        source, target = ROOT / name, to / name
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir():
            shutil.copytree(source, target, ignore=shutil.ignore_patterns(_BEING_COMPILED))
        else:
            shutil.copy2(source, target)
    if mutant is not None and mutant.played_by is not None:
        unused = shutil.ignore_patterns(_BEING_COMPILED, "test_*", "released")
        shutil.copytree(ROOT / "tests", to / "tests", ignore=unused, dirs_exist_ok=True)
    for file, text in ({} if mutant is None else mutated_files(mutant, to)).items():
        path = to / file
        path.write_text(text, "utf-8")
        Path(cache_from_source(str(path))).unlink(missing_ok=True)


def trial_of(
    mutant: Mutant | None,
    *,
    seeds: int,
    tries: int = 0,
    seconds: float = SECONDS,
    first: int = 0,
    assertions: bool = True,
) -> Trial:
    """Run seeds on a mutant, or on the unchanged code, in a separate process, with or without assertions."""
    loading = () if assertions else ("tests.without_assertions.loading",)
    if mutant is not None and mutant.played_by is not None:
        words = ["tests.mutants.conversation_trial", seeds, first, mutant.played_by]
    else:
        words = ["tests.mutants.trial", seeds, tries, seconds, first, scenarios_for(mutant) if mutant else "any"]
    return msgspec.json.decode(_output(mutant, *loading, *map(str, words)), type=Trial)


def recorded_trial_of(mutant: Mutant | None, seed: int) -> RecordedTrial:
    """Record one seed's run on a mutant, or on the unchanged code, in a separate process, and verify the recording."""
    return msgspec.json.decode(_output(mutant, "tests.mutants.recorded_trial", str(seed)), type=RecordedTrial)


def _output(mutant: Mutant | None, *arguments: str) -> bytes:
    """Return the output of `python -m` with these arguments, in a copy of the code that has `mutant` in it."""
    with TemporaryDirectory(prefix="mutant-") as scratch:
        code = Path(scratch)
        copied(mutant, code)
        return subprocess.run(
            [sys.executable, "-m", *arguments],
            cwd=code,
            env={"PYTHONPATH": str(code), "PYTHONDONTWRITEBYTECODE": "1"},
            check=True,
            capture_output=True,
            timeout=_TIMEOUT_S,
        ).stdout


def trial_with_hint(mutant: Mutant, hint: int | None, *, seeds: int, tries: int = 0, seconds: float = SECONDS) -> Trial:
    """Run the seed `hint` first; if it finds nothing, search from seed 0."""
    if hint is not None:
        trial = trial_of(mutant, seeds=1, tries=tries, seconds=seconds, first=hint)
        if trial.seed is not None:
            return trial
    return trial_of(mutant, seeds=seeds, tries=tries, seconds=seconds)
