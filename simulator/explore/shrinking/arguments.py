"""Argument parsing for `typed-raft shrink`: the failing scenario, its seed, and the search budget."""

import argparse
import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from simulator.explore.campaign.arguments import duration_s, integer_in
from simulator.explore.generation.generator import generate_scenario
from simulator.explore.shrinking.shrinking import SECONDS, TRIES
from simulator.report.output_paths import check_file
from simulator.scenarios.built_in import SCENARIOS
from simulator.scenarios.config import Config
from simulator.scenarios.loading import ConfigError, load
from simulator.virtual import check_environment
from util.arguments import ArgumentParser
from util.presence import exists, is_dir
from util.program_name import command

_SEED_MAX: Final = 2**63 - 1
_TRIES_MAX: Final = 1_000_000
_RUNS: Final = Path("runs")
_EPILOG: Final = """\
Exit code: 0 if a reduced scenario was written, 1 if the scenario does not fail, 2 for invalid input, 130 after Ctrl-C
(the best result so far is written), 141 if the output pipe was closed.
The result may have a different seed, because shrinking also searches for a seed that fails sooner."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The parsed options of `typed-raft shrink`."""

    name: str
    """Name of the reduced scenario, used for the default output file and trail directory."""
    config: Config
    seed: int
    out: Path
    trails: Path
    tries: int
    seconds: float
    plain: bool


def parse_arguments(arguments: Sequence[str]) -> Options:
    """Parse the command line. Usage errors exit with code 2; an unusable scenario or path raises `ConfigError`."""
    asked = _parser().parse_args(arguments)
    name, config, seed = _resolve(asked.scenario, asked.seed, amnesia=asked.amnesia)
    out: Path = asked.out or Path(f"{name}.json")
    check_file(out, "the scenario")
    return Options(
        name=name,
        config=config,
        seed=seed,
        out=out,
        trails=_checked(asked.trails) if asked.trails is not None else _new_directory(name),
        tries=asked.tries,
        seconds=asked.seconds,
        plain=asked.plain,
    )


def _resolve(scenario: str, seed: int | None, *, amnesia: bool) -> tuple[str, Config, int]:
    """Resolve a seed, file or built-in name into the result's name, the scenario, and its failing seed."""
    if scenario.isascii() and scenario.isdigit():
        return _generated(scenario, seed, amnesia=amnesia)
    if amnesia:
        raise ConfigError(f"{scenario}: --amnesia requires a seed, not a file or scenario name.")
    config = _named(scenario)
    seed = config.seed if seed is None else seed
    if seed is None:
        raise ConfigError(f"{scenario}: the scenario has no seed; specify the failing one with --seed N.")
    stem = scenario if scenario in SCENARIOS else Path(scenario).stem
    return f"shrunk-{stem.removeprefix('shrunk-')}-{seed}", config, seed


def _generated(text: str, seed: int | None, *, amnesia: bool) -> tuple[str, Config, int]:
    number = int(text) if len(text) <= len(str(_SEED_MAX)) else _SEED_MAX + 1
    if number > _SEED_MAX:
        raise ConfigError(f"{text}: a seed is a whole number from 0 to {_SEED_MAX}.")
    if seed is not None:
        raise ConfigError(f"{text}: this is already a seed; --seed applies only to a file or scenario name.")
    return f"shrunk-{number}", generate_scenario(number, amnesia=amnesia), number


def _named(scenario: str) -> Config:
    if scenario in SCENARIOS:
        return SCENARIOS[scenario].config
    if exists(Path(scenario)):
        config = load(Path(scenario)).config
        check_environment(config, scenario)
        return config
    raise ConfigError(f"{scenario}: not a seed, an existing file or a built-in scenario.")


def _checked(trails: Path) -> Path:
    """Check that the trail directory is empty or can be created, and return it."""
    if exists(trails) and not (is_dir(trails) and not any(trails.iterdir())):
        raise ConfigError(f"{trails}: the trail cannot be written there; name a directory that is empty or new.")
    if not is_dir(trails.parent):
        raise ConfigError(f"{trails}: the trail cannot be written there; name a directory in one that exists.")
    return trails


def _new_directory(name: str) -> Path:
    """Return a path under `runs` that does not exist yet."""
    names = (name if number == 1 else f"{name}-{number}" for number in itertools.count(1))
    return next(path for each in names if not exists(path := _RUNS / each))


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog=f"{command()} shrink",
        description="Reduce a scenario that fails in virtual time to a small one that violates the same rule.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("scenario", metavar="SEED_OR_FILE", help="a seed of 'explore', a configuration file, or a built-in scenario")
    add(
        "--seed",
        type=integer_in(0, _SEED_MAX),
        metavar="N",
        help="the seed with which the file or built-in scenario fails (default: the seed in that scenario)",
    )
    add("--amnesia", action="store_true", help="the seed was found by 'explore --amnesia'")
    add("--out", type=Path, metavar="FILE", help="where to write the small scenario (default: shrunk-SEED.json)")
    add("--trails", type=Path, metavar="DIR", help="where to write its trail (default: runs/shrunk-SEED)")
    add("--tries", type=integer_in(1, _TRIES_MAX), default=TRIES, metavar="N", help=f"maximum runs (default: {TRIES})")
    add("--for", type=duration_s, dest="seconds", default=SECONDS, metavar="TIME", help="time limit (default: 3m)")
    add("--plain", action="store_true", help="plain lines instead of the live display")
    return parser
