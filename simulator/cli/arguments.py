"""Argument parsing and validation for `typed-raft simulate`."""

import argparse
import os
import random
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from simulator.cli.job import TRAIL_VARIABLE, Job
from simulator.real.hub import DATA_VARIABLE
from simulator.real.processes import command_of
from simulator.report.output_paths import check_directory, check_file
from simulator.scenarios.built_in import SCENARIOS
from simulator.scenarios.config import Config
from simulator.scenarios.limits import virtual_only
from simulator.scenarios.loading import ConfigError, Loaded, load
from simulator.scenarios.map_only import require_no_machine
from util.arguments import ArgumentParser, closest
from util.installation import ROOT, document
from util.presence import exists, is_dir, matching
from util.program_name import command

DEFAULT_PROGRAM: Final = ROOT / "node.py"
_RANDOM: Final = ("random", "random-amnesia")
"""Names of scenarios that are generated from the seed."""
_COMMANDS: Final = ("explore", "shrink")
"""Subcommands, which are only valid as the first argument (see `simulator.cli.program`)."""
_SEEDS: Final = 2**31
_REPEAT_MAX: Final = 10_000
_JOBS_MAX: Final = 64
_EPILOG: Final = f"""\
Exit code: 0 if all checks passed in every run, 1 if a check failed, 2 for bad input, 3 if no fault was found but the
machine was too overloaded to evaluate every run, 129 after SIGHUP (terminal closed), 130 after Ctrl-C, 141 if the
output pipe was closed, 143 after SIGTERM.

{document("scenarios.md")} documents configuration files and events,
and {document("reports.md")} the checks and the JSON report.

Two commands search for failures in virtual time; each has its own --help ({document("simulator.md")}):
  typed-raft explore     run random scenarios over many seeds and report invariant violations
  typed-raft shrink      minimize a failing scenario"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """Parsed command-line options."""

    jobs: tuple[Job, ...]
    json: Path | None
    parallelism: int
    plain: bool
    list: bool
    show: str | None
    remarks: tuple[str, ...]
    """Warnings to print before the first run, one per line."""


def parse_arguments(arguments: Sequence[str]) -> Options:
    """Parse the command line. Exits with code 2 on a usage error, and raises `ConfigError` for invalid input."""
    parser = _parser()
    asked = parser.parse_args(arguments)
    names: list[str] = asked.scenarios
    if asked.show is not None and asked.show not in SCENARIOS:
        raise ConfigError(_unknown(asked.show, tuple(SCENARIOS)))
    nothing_to_run = asked.list or asked.show is not None
    if not names and not nothing_to_run:
        parser.error("name a configuration file, a built-in scenario, or 'all' (see --list)")
    if not nothing_to_run:
        _check_outputs(asked.json, asked.trails, asked.page)
    if not nothing_to_run and asked.replica is None:
        require_no_machine()
    if asked.virtual and asked.replica is not None:
        raise ConfigError(f"{asked.replica}: --replica cannot be combined with --virtual.")
    found = [] if nothing_to_run else _resolve(names, virtual=asked.virtual)
    jobs = () if nothing_to_run else _jobs(found, asked)
    if asked.page is not None and len(jobs) != 1:
        raise ConfigError(f"{asked.page}: --page requires exactly one run, not {len(jobs)}.")
    if (asked.verify or asked.page is not None) and not asked.virtual and TRAIL_VARIABLE in os.environ:
        raise ConfigError(f"{TRAIL_VARIABLE} is set, but --verify and --page need a directory for each run: unset it.")
    return Options(
        jobs=jobs,
        json=asked.json,
        parallelism=asked.jobs,
        plain=asked.plain,
        list=asked.list,
        show=asked.show,
        remarks=tuple(_warnings(found, asked)),
    )


def _warnings(found: Sequence[_NamedConfig], asked: argparse.Namespace) -> Iterator[str]:
    """Yield a warning for each configuration field, option or environment variable that is ignored."""
    for each in found:
        yield from (f"{each.place}: ignored: {field}" for field in each.loaded.ignored)
    named = sorted(name for name in os.environ if name.startswith("RAFT_") and name != "RAFT_LOG")
    if asked.virtual and named:
        yield (
            f"{', '.join(named)}: ignored: with --virtual, settings come from the configuration file's `environment`."
        )
    if asked.trails is not None and not asked.virtual and TRAIL_VARIABLE in os.environ:
        yield f"--trails {asked.trails}: ignored: {TRAIL_VARIABLE} is set and takes precedence."
    if not asked.virtual and DATA_VARIABLE in os.environ:
        yield (
            f"{DATA_VARIABLE}: ignored: every run starts without data, in a temporary directory if it is `durable`; "
            f"to keep the replicas' data, see {document('storage.md')}."
        )


def _check_outputs(json: Path | None, trails: Path | None, page: Path | None) -> None:
    """Check that the output paths are writable, so that an error is reported before the runs instead of after them."""
    if json is not None:
        check_file(json, "the report")
    if page is not None:
        check_file(page, "the page")
    if trails is not None:
        check_directory(trails)


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog=f"{command()} simulate",
        description="Run replicas of a key-value store under injected faults, and check their behaviour.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add(
        "scenarios",
        nargs="*",
        metavar="FILE_OR_NAME",
        help="a configuration file, a directory of them, a built-in scenario, 'all', or 'random' (made from --seed)",
    )
    add(
        "--replica",
        metavar="PROGRAM",
        help="replica command, with arguments, such as 'java -cp build Raft' (default: node.py)",
    )
    add(
        "--virtual",
        action="store_true",
        help="run the built-in replica deterministically in virtual time",
    )
    add(
        "--seed",
        type=bounded_int(0, 2**63 - 1),
        metavar="N",
        help="seed for all random choices (default: random, printed)",
    )
    add(
        "--repeat",
        type=bounded_int(1, _REPEAT_MAX),
        default=1,
        metavar="N",
        help="run each scenario N times, with consecutive seeds (default: 1)",
    )
    add("--json", type=Path, metavar="OUT", help="write the full reports to this file")
    add("--jobs", type=bounded_int(1, _JOBS_MAX), default=1, metavar="N", help="number of parallel runs (default: 1)")
    add(
        "--trails",
        type=Path,
        metavar="DIR",
        help="keep every run's trails here (default: keep only the trails of failed runs)",
    )
    add("--verify", action="store_true", help="replay every actor from the trails and check all invariants")
    add("--page", type=Path, metavar="OUT.html", help="write an HTML page that visualizes the run (one run only)")
    add("--list", action="store_true", help="list the built-in scenarios and exit")
    add("--show", metavar="NAME", help="print a built-in scenario as a configuration file and exit")
    add("--plain", action="store_true", help="print plain lines instead of the live display")
    return parser


class bounded_int:  # noqa: N801 (used as a function: argparse shows its name in messages)
    """Argparse type for an integer within inclusive bounds."""

    def __init__(self, low: int, high: int) -> None:
        self._low = low
        self._high = high

    def __call__(self, text: str) -> int:
        """Parse an argument."""
        if not text.isascii() or not text.isdigit() or not self._low <= int(text) <= self._high:
            raise argparse.ArgumentTypeError(f"{text!r} must be an integer from {self._low} to {self._high}")
        return int(text)


@dataclass(frozen=True, slots=True, kw_only=True)
class _NamedConfig:
    """A configuration named on the command line, with its scenario name and its origin for error messages."""

    scenario: str
    place: str
    loaded: Loaded
    drawn: Callable[[int], Config] | None = None
    """Function that generates a configuration from a seed; if set, it replaces the loaded one."""


def _jobs(found: Sequence[_NamedConfig], asked: argparse.Namespace) -> tuple[Job, ...]:
    program: str = asked.replica or str(DEFAULT_PROGRAM)
    # Run the built-in replica with this interpreter: another Python on PATH may lack its dependencies.
    replica = command_of(program) if asked.replica else (sys.executable, program)
    return tuple(
        Job(
            scenario=each.scenario,
            config=each.loaded.config if each.drawn is None else each.drawn(number),
            seed=number,
            command=replica,
            program=program,
            trails=asked.trails,
            verify=asked.verify,
            page=asked.page,
            ignored=each.loaded.ignored,
            virtual=asked.virtual,
        )
        for each in found
        for number in _seeds(asked.seed, each.loaded.config, asked.repeat)
    )


def _seeds(asked: int | None, config: Config, repeat: int) -> range:
    first = first_seed(asked, config)
    return range(first, first + repeat)


def first_seed(asked: int | None, config: Config) -> int:
    """Return the seed from the command line, else from the configuration file, else a random one."""
    if asked is not None:
        return asked
    return config.seed if config.seed is not None else random.SystemRandom().randrange(_SEEDS)


def _resolve(names: Sequence[str], *, virtual: bool) -> list[_NamedConfig]:
    found = []
    for name in names:
        if name == "all":
            found += [_built_in(key) for key, each in SCENARIOS.items() if virtual or not virtual_only(each.config)]
        elif name in SCENARIOS:
            found.append(_built_in(name))
        elif name in _RANDOM:
            found.append(_random(name, virtual=virtual))
        elif exists(Path(name)):
            found += [
                _NamedConfig(scenario=path.stem, place=str(path), loaded=load(path)) for path in _files(Path(name))
            ]
        else:
            raise ConfigError(_unknown(name, (*SCENARIOS, *_RANDOM, *_COMMANDS)))
    if virtual:
        _check_virtual(found)
    else:
        _check_real(found)
    return found


def _files(path: Path) -> list[Path]:
    """Return `path` if it is a file, or the directory's `*.json` files sorted by name."""
    if not is_dir(path):
        return [path]
    files = matching(path, "*.json")
    if not files:
        raise ConfigError(f"{path}: no configuration files (*.json) in this directory.")
    return files


def _check_real(found: Sequence[_NamedConfig]) -> None:
    """Reject configurations with faults that only virtual time can inject, such as slow machines."""
    for each in found:
        if (place := virtual_only(each.loaded.config)) is not None:
            raise ConfigError(f"{each.place}: {place}, which requires virtual time: run it with --virtual.")


def _check_virtual(found: Sequence[_NamedConfig]) -> None:
    """Reject invalid replica settings before any virtual run; real replicas validate their own."""
    from simulator.virtual import check_environment  # noqa: PLC0415 (imports the replica's code)

    for each in found:
        check_environment(each.loaded.config, each.place)


def _random(name: str, *, virtual: bool) -> _NamedConfig:
    """Build the entry for a scenario that is generated anew from each seed."""
    if not virtual:
        raise ConfigError(f"{name}: a random scenario requires virtual time: run it with --virtual.")
    from simulator.explore.generation.generator import generate_scenario  # noqa: PLC0415 (rarely needed)

    return _NamedConfig(
        scenario=name,
        place=name,
        loaded=Loaded(config=SCENARIOS["steady-writes"].config),
        drawn=partial(generate_scenario, amnesia=name == "random-amnesia"),
    )


def _built_in(name: str) -> _NamedConfig:
    return _NamedConfig(scenario=name, place=name, loaded=Loaded(config=SCENARIOS[name].config))


def _unknown(name: str, known: Sequence[str]) -> str:
    if name in _COMMANDS:
        return f"{name}: this is a subcommand, not a scenario: see '{command()} {name} --help'."
    near = closest(name, known)
    hint = f"did you mean {near}?" if near else "see --list."
    return f"{name}: no such file or built-in scenario; {hint}"
