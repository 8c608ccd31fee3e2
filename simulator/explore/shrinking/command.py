"""The `typed-raft shrink` command: reduce a failing scenario, and write the result and its audit trail."""

import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace
from rich.console import Console
from rich.status import Status

from simulator.explain.conclusion import conclude
from simulator.explore.shrinking.arguments import Options, parse_arguments
from simulator.explore.shrinking.shrinking import ShrinkResult, shrink
from simulator.explore.shrinking.size import without_defaults
from simulator.explore.shrinking.text import text_of
from simulator.real.interruption import InterruptedRunError, Interruption
from simulator.report.output_paths import write_file
from simulator.scenarios.config import Config
from simulator.scenarios.loading import ConfigError
from simulator.scenarios.map_only import require_no_machine
from simulator.scenarios.scenario import Scenario
from simulator.virtual import RunResult, simulate
from simulator.virtual.factory import check_log_level
from util.exit_codes import exit_code_of
from util.installation import warn_of_other_checkout
from util.text_files import STANDARD_STREAM
from util.wording import reason_of


class Play(Protocol):
    """Interface of the function that runs a scenario in virtual time. Tests substitute their own."""

    def __call__(
        self, config: Config, seed: int, *, scenario: str = "", trails: Path | None = None, steps_max: int | None = None
    ) -> RunResult:
        """Run `config` with `seed`, and return the result."""


def main(arguments: list[str], player: Play = simulate) -> int:
    """Run the command and return its exit code."""
    try:
        return exit_code_of(lambda: _run(parse_arguments(arguments), player), ConfigError)
    except InterruptedRunError as error:
        print(f"\nShrinking was {error}; the best result so far was written.", file=sys.stderr)
        return error.exit_code


def _run(options: Options, player: Play) -> int:
    require_no_machine()
    check_log_level()
    warn_of_other_checkout()
    if str(options.out) == STANDARD_STREAM:
        raise ConfigError("--out needs a file name, because the commands that reproduce the failure read that file.")
    print(f"{options.name.removeprefix('shrunk-')}: at most {options.tries:,} tries in {options.seconds:.0f} s.")
    with Interruption() as interruption:
        found = _shrink(options, player, interruption)
        if found is None:
            print(f"Nothing failed: the scenario passes with seed {options.seed}, so there is nothing to shrink.")
            return 1
        _write(options.out, found)
        print(text_of(found, options.out, _trails(options, found, player)), end="")
    return 0


def _shrink(options: Options, player: Play, interruption: Interruption) -> ShrinkResult | None:
    begun_at = time.monotonic()

    def left() -> float:
        """Return the remaining share of the time budget: 0 after an interrupt, so that the best result is written."""
        if interruption.is_requested:
            return 0.0
        return 1 - (time.monotonic() - begun_at) / options.seconds

    def work(tell: Callable[[str], None]) -> ShrinkResult | None:
        return shrink(options.config, options.seed, play=player, tries=options.tries, left=left, tell=tell)

    if not sys.stdout.isatty() or options.plain:
        return work(lambda line: print(line, flush=True))
    with Status("running the original scenario", console=Console()) as status:
        return work(status.update)


def _write(out: Path, found: ShrinkResult) -> None:
    config = replace(without_defaults(found.after.config), seed=found.after.seed)
    write_file(out, Scenario(description="", config=config).as_file(), "the scenario")


def _trails(options: Options, found: ShrinkResult, player: Play) -> Path | None:
    """Rerun the reduced scenario to write its audit trail, and return the trail directory."""
    try:
        options.trails.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ConfigError(f"{options.trails}: the trail cannot be written: {reason_of(error)}.") from None
    try:
        played = player(found.after.config, found.after.seed, scenario=options.name, trails=options.trails)
    except Exception as error:  # noqa: BLE001 (a simulator crash may be the failure that was shrunk)
        print(f"The trail ends at a simulator crash: {type(error).__name__}: {error}", file=sys.stderr)
    else:
        conclude(played.report, options.trails)
    return options.trails
