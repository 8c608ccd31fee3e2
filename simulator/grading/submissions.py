"""The grading of a folder of submissions. They run one after another, so that none takes CPU time from another."""

import contextlib
import fcntl
import hashlib
import os
import shlex
import shutil
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import msgspec

from simulator.cli.job import WorkerError
from simulator.grading.display import Progress
from simulator.grading.gradebook import as_csv, note_on
from simulator.grading.intake.exports import Submission, opened_class
from simulator.grading.intake.programs import prepare
from simulator.grading.job import GradingJob
from simulator.grading.plan import OUT_OF_TIME, Plan
from simulator.grading.points import Points
from simulator.grading.report import Report, as_json, as_plain_text
from simulator.real.programs import ProgramError
from simulator.scenarios.loading import ConfigError
from trail.network.display import unicode
from util.presence import exists, is_file
from util.terminal import as_text
from util.wording import counted, reason_of

_TABLE: Final = "grades.csv"
_OPTIONS: Final = "options.json"
_REPORTS: Final = "reports"
_STAMP: Final = "graded.json"
"""The file that is written last in a submission's folder of results."""
_WORKING: Final = "work"
"""The working directory of a submission that cannot run in a folder of its own."""


class _Options(msgspec.Struct, frozen=True, kw_only=True):
    """The options that all results in one folder share."""

    replica: str
    options: tuple[str, ...]
    rules: tuple[str, ...]
    repeat: int
    seed: int


class _Stamp(msgspec.Struct, frozen=True, kw_only=True):
    """The conditions under which a report remains valid."""

    digest: str
    time_limit_s: int | None
    tells_failed_starts: bool = False
    """False for a report of 0.5.0, in which a program that never started has failed a rule."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Course:
    """A folder or an archive of submissions, and the folder for their results."""

    folder: Path
    out: Path
    replica: str | None
    """The command to run in each submission. If None, each file is a program."""
    plan: Plan
    points: Points
    progress: Callable[[], Progress]

    def grade(self, job: GradingJob, *, is_seed_given: bool) -> None:
        """Grade the submissions that have no valid report yet, and write the table after each."""
        try:
            self._check_folders()
            with opened_class(self.folder, are_programs=self.replica is None) as submissions, self._locked():
                self._grade_all(submissions, replace(job, seed=self._seed(job.seed, is_given=is_seed_given)))
        except BrokenPipeError:
            raise
        except OSError as error:
            raise ConfigError(f"{error.filename or self.out}: {reason_of(error)}.") from None

    def _check_folders(self) -> None:
        if self.out.resolve().is_relative_to(self.folder.resolve()):
            raise ConfigError(f"{self.out}: the results cannot be inside the folder of submissions.")
        if self.folder.resolve().is_relative_to(self.out.resolve() / _REPORTS):
            raise ConfigError(f"{self.folder}: the submissions cannot be inside the folder of reports.")

    @contextlib.contextmanager
    def _locked(self) -> Iterator[None]:
        self.out.mkdir(parents=True, exist_ok=True)
        if not exists(self.out / _OPTIONS) and any(exists(self.out / each) for each in (_TABLE, _REPORTS)):
            raise ConfigError(f"{self.out}: {_TABLE} or {_REPORTS} would be overwritten; name another folder.")
        descriptor = os.open(self.out, os.O_RDONLY)
        try:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise ConfigError(f"{self.out}: another grading is writing to this folder.") from None
            yield
        finally:
            os.close(descriptor)

    def _seed(self, seed: int, *, is_given: bool) -> int:
        """Save the options, or check them against those of the earlier results; return the seed of all submissions."""
        saved = _read(self.out / _OPTIONS, _Options)
        if saved is None and exists(self.out / _OPTIONS):
            raise ConfigError(f"{self.out / _OPTIONS}: not the options of a grading; name another folder.")
        wanted = _Options(
            replica=unicode(self.replica or ""),
            options=self.plan.options,
            rules=tuple(rule.name for rule in self.plan.rules),
            repeat=self.plan.runs,
            seed=seed if is_given or saved is None else saved.seed,
        )
        if saved is None:
            _write(self.out / _OPTIONS, msgspec.json.format(msgspec.json.encode(wanted)) + b"\n")
        elif changed := [name for name in wanted.__struct_fields__ if getattr(saved, name) != getattr(wanted, name)]:
            raise ConfigError(
                f"{self.out}: its results differ from this command in: {', '.join(changed)}. "
                f"Use the values in {self.out / _OPTIONS}, or name another folder."
            )
        return wanted.seed

    def _grade_all(self, submissions: list[Submission], job: GradingJob) -> None:
        reports = {each: self._saved(each) for each in submissions}
        if done := sum(each is not None for each in reports.values()):
            print(f"Keeping the results of {counted(done, 'unchanged submission')}.", flush=True)
        _write(self.out / _TABLE, as_csv(self.plan.rules, reports, self.points))
        for number, submission in enumerate(submissions, 1):
            if reports[submission] is None:
                title = as_text(f"[{number}/{len(submissions)}] {submission.name}")
                print(f"{title} ...", file=sys.stderr, flush=True)
                report = reports[submission] = self._grade_one(submission, job)
                _write(self.out / _TABLE, as_csv(self.plan.rules, reports, self.points))
                score, maximum = self.points.totals(report)
                note = f"; {as_text(note_on(report))}" * bool(note_on(report))
                print(f"{title}: {score:g} of {maximum:g} points ({report.duration_s:.0f} s){note}", flush=True)
        print(f"The grades are in {self.out / _TABLE}, and each submission's report is in {self.out / _REPORTS}.")

    def _saved(self, submission: Submission) -> Report | None:
        """Return the earlier report, unless the submission has changed, did not start, or needs and gets more time."""
        results = self.out / _REPORTS / submission.name
        stamp, report = _read(results / _STAMP, _Stamp), _read(results / "report.json", Report)
        if stamp is None or report is None or stamp.digest != _digest(submission):
            return None
        if any(
            each.never_started or not (stamp.tells_failed_starts or each.is_about_its_rule) for each in report.rules
        ):
            return None  # the cause may have been outside the submission, such as a missing interpreter
        was_cut_short = any(
            each.reason.startswith(OUT_OF_TIME) or 0 < each.runs < self.plan.runs for each in report.rules
        )
        return None if was_cut_short and (self.plan.time_limit_s or 0) > (stamp.time_limit_s or 0) else report

    def _grade_one(self, submission: Submission, job: GradingJob) -> Report:
        results = (self.out / _REPORTS / submission.name).absolute()
        if exists(results):
            shutil.rmtree(results)
        results.mkdir(parents=True)
        program = shlex.quote(f"./{submission.name}") if self.replica is None else self.replica
        job = replace(job, program=program, trails=results / "trails", keeps_passed=False)
        with contextlib.closing(self.progress()) as progress:
            try:
                directory, command = prepare(submission, self.replica, results / _WORKING)
                report = self.plan.grade(replace(job, command=command, directory=directory), progress)
            except ProgramError as error:
                report = self.plan.not_started(job, error)
            except WorkerError as error:
                report = self.plan.report(job, [*progress.results.values()], str(error).rstrip("."))
        _write(results / "report.txt", unicode(as_plain_text(report)).encode())
        _write(results / "report.json", as_json(report))
        # The digest is taken afterwards, because a program may write files beside itself.
        stamp = _Stamp(digest=_digest(submission), time_limit_s=self.plan.time_limit_s, tells_failed_starts=True)
        _write(results / _STAMP, msgspec.json.encode(stamp))
        return report


def _digest(submission: Submission) -> str:
    """Return a hash of the names, permissions and contents of a submission's files."""
    digest = hashlib.sha256()
    for name, path in sorted(submission.files().items()):
        digest.update(os.fsencode(name) + b"\0")
        with contextlib.suppress(OSError):
            if is_file(path):
                with path.open("rb") as file:
                    mode = 0 if submission.is_temporary else path.stat().st_mode
                    digest.update(b"%o " % mode + hashlib.file_digest(file, "sha256").digest())
    return digest.hexdigest()


def _read[T](path: Path, kind: type[T]) -> T | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except FileNotFoundError, msgspec.DecodeError:
        return None


def _write(path: Path, content: bytes) -> None:
    """Replace a file in one step, so that an interruption leaves the old or the new content."""
    unfinished = path.with_name(f".{path.name}.new")
    unfinished.write_bytes(content)
    unfinished.replace(path)
