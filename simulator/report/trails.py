"""Post-processing of a run's trails: verification for `--verify`, and the HTML page for `--page`."""

from pathlib import Path

from simulator.report.verdict import Check
from simulator.scenarios.loading import ConfigError
from trail.network.story import Story
from util.wording import reason_of

CHECK_NAME = "trails verify"


def check(directory: Path) -> Check:
    """Replay every actor from the trails, and check that its output matches the recording and no invariant is
    violated.
    """
    from audit.reading.directory import read  # noqa: PLC0415 # imports the replica's code
    from audit.reading.files import ReadError  # noqa: PLC0415 # as above
    from audit.rules.verify import HELD, first_finding, verify  # noqa: PLC0415 # as above

    try:
        verdict = verify(read(directory))
    except ReadError as error:
        return Check(name=CHECK_NAME, held=False, detail=str(error))
    counts = f"{verdict.replayed:,} records of {verdict.replicas} replayed"
    unasked = f" ({len(verdict.unasked)} not checked)" if verdict.unasked else ""
    finding = first_finding(verdict) or f"all as recorded, and no rule broken{unasked}"
    return Check(name=CHECK_NAME, held=verdict.code == HELD, detail=f"{counts}; {finding}")


def show(directory: Path, out: Path, title: str, story: Story | None = None) -> None:
    """Write the run's HTML page to `out`, or raise `ConfigError`. It opens on the events of `story`, if given."""
    from audit.page.command import page_of  # noqa: PLC0415  # as above
    from audit.reading.directory import read  # noqa: PLC0415  # as above
    from audit.reading.files import ReadError  # noqa: PLC0415  # as above

    try:
        page_of(read(directory), out, title=title, story=story)
    except ReadError as error:
        raise ConfigError(f"Cannot create the page: {error}") from error
    except OSError as error:
        raise ConfigError(f"{out}: cannot write the page: {reason_of(error)}.") from error
