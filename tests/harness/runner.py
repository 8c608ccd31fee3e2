"""The command line of `python -m benchmarks` and `python -m tests.campaigns`.

A benchmark or campaign is a module of its package. Its docstring is its help, and it defines:

    add_options(parser)       adds its options to a `Parser`
    run(options, directory)   prints its results, and yields a message for each failure
    IN_NAMESPACES = True      only if it calls `machines`

`directory` is new and empty. The exit code is 0 without a failure, 1 after one, 2 for a wrong option, and 3 if the
machine lacks something that the run needs.

A node that has exited with an error is a failure too. After a failure, an exception or a long wait, the notes of
`EVIDENCE`, the logs and the trails are copied out of `directory`, and the path of the copy is printed.
"""

import argparse
import difflib
import importlib
import math
import shutil
import signal
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import chain
from pathlib import Path
from types import ModuleType
from typing import Final, NamedTuple

from tests.harness.evidence import EVIDENCE, LONG_WAIT_S, time_of_day
from tests.harness.namespaces import namespaces_available, run_in_namespaces
from util.tables import aligned

MISSING: Final = 3
"""The exit code of a run that lacks a program, a package or a permission."""

WAITS_SHOWN: Final = 10
"""Maximum number of long waits that are printed."""


class MissingError(Exception):
    """The machine lacks what the message names."""


def require(*programs: str) -> None:
    """Raise MissingError unless all these programs are on the PATH."""
    if missing := [each for each in programs if shutil.which(each) is None]:
        raise MissingError(", ".join(missing))


def print_table(*rows: Sequence[object]) -> None:
    """Print rows with aligned columns, between empty lines."""
    print("", *aligned([tuple(map(str, row)) for row in rows]), "", sep="\n", flush=True)


class Parser(argparse.ArgumentParser):
    """An argument parser with short forms for the usual kinds of option."""

    def number(self, name: str, default: float, text: str, *, least: float = 1, most: float = math.inf) -> None:
        """Add an option for a number of the same type as its default."""

        def number(word: str) -> float:
            if not least <= (value := type(default)(word)) <= most:
                raise argparse.ArgumentTypeError(f"must be between {least:g} and {most:g}")
            return value

        nargs = None if name.startswith("-") else "?"
        self.add_argument(name, type=number, nargs=nargs, default=default, help=f"{text} (default: {default:,})")

    def some_of(self, name: str, choices: Sequence[str]) -> None:
        """Add an option that selects among `choices`."""
        text = "any of %(choices)s (default: all)"
        self.add_argument(name, nargs="+", choices=choices, default=choices, metavar="NAME", help=text)

    def path(self, name: str, text: str, default: str | None = None) -> None:
        """Add an option for a file or directory. Its value is absolute."""
        self.add_argument(name, type=lambda word: Path(word).absolute(), default=default, metavar="PATH", help=text)


class Entry(NamedTuple):
    """A line of the listing. `duration` is approximate, and for the default options."""

    duration: str
    summary: str


def main(package: str, entries: Mapping[str, Entry], footer: str, arguments: Sequence[str]) -> int:
    """Run the module of `package` that the first argument names, or list all; return the exit code."""
    program = f"python -m {package}"
    if not arguments or arguments[0] in {"-h", "--help"}:
        print(f"usage: {program} NAME [OPTION ...]")
        print_table(*((f"  {name}", *entry) for name, entry in entries.items()))
        print(f"Durations are approximate. `{program} NAME --help` gives the method and the options.\n{footer}")
        return 0
    name = arguments[0].replace("_", "-")
    if name not in entries:
        hint = "".join(f" Did you mean {close!r}?" for close in difflib.get_close_matches(name, entries, n=1))
        print(f"Unknown name {arguments[0]!r}.{hint} `{program}` lists all names.\n{footer}", file=sys.stderr)
        return 2
    previous = signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the nodes and files are removed
    try:
        return _run(package, name, arguments[1:])
    except MissingError as error:
        print(f"{name} needs what is missing here: {error}. See `{program} {name} --help`.", file=sys.stderr)
        return MISSING
    except KeyboardInterrupt:
        return 130
    finally:
        signal.signal(signal.SIGTERM, previous)


def _run(package: str, name: str, arguments: Sequence[str]) -> int:
    module = importlib.import_module(f"{package}.{name.replace('-', '_')}")
    parser = Parser(
        f"python -m {package} {name}", description=module.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    module.add_options(parser)
    parser.path("--keep", "keep the nodes' data, logs and trails in this new directory")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    if options.inside is not None:
        return _report(module, options, options.inside)
    with ExitStack() as stack:
        directory = options.keep or Path(stack.enter_context(tempfile.TemporaryDirectory())).resolve()
        try:
            directory.mkdir(parents=True, exist_ok=options.keep is None)
        except OSError as error:
            parser.error(f"--keep: cannot create {directory}: {error.strerror}")
        if not getattr(module, "IN_NAMESPACES", False):
            return _report(module, options, directory)
        require("unshare", "nsenter", "ip", "openssl")
        if not namespaces_available():
            raise MissingError("the permission to create network namespaces")
        return run_in_namespaces(package, (name, *arguments, "--inside", str(directory)))


def _report(module: ModuleType, options: argparse.Namespace, directory: Path) -> int:
    EVIDENCE.clear()
    failures: list[str] = []
    try:
        for failure in chain(module.run(options, directory), EVIDENCE.crashes):
            failures.append(failure)
            print(f"FAILED: {failure}", flush=True)
    except Exception as error:
        failures.append(f"The run was aborted at {time_of_day()} by {error!r}")
        raise
    finally:
        _keep_evidence(directory, failures)
    print(f"Failures: {len(failures)}." if failures else "Passed.")
    return int(bool(failures))


def _keep_evidence(directory: Path, failures: Sequence[str]) -> None:
    if waits := [text for _, text in sorted(EVIDENCE.long_waits, reverse=True)]:
        print(f"Waits of {LONG_WAIT_S:.0f} s or more: {len(waits)}. The longest:", *waits[:WAITS_SHOWN], sep="\n  ")
    if (failures or waits) and any(directory.rglob("*.log")):
        print(f"Times, logs and trails are in {EVIDENCE.save(directory, 'end', (*failures, *waits))}", flush=True)
