"""The argument parser that all benchmarks start from, and the option `--keep`."""

import argparse
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


def benchmark_parser(name: str, description: str | None) -> argparse.ArgumentParser:
    """Return a parser for `python -m benchmarks NAME` whose help shows `description`, the module's docstring."""
    return argparse.ArgumentParser(
        prog=f"python -m benchmarks {name}",
        description=description,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )


def add_keep(parser: argparse.ArgumentParser) -> None:
    """Add the option `--keep`, whose value is for `working_directory`."""
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the nodes' data, logs and trails in a new DIR")


@contextmanager
def working_directory(parser: argparse.ArgumentParser, keep: Path | None) -> Iterator[Path]:
    """Create the directory `keep`, or else a temporary one for the duration of the block."""
    if keep is None:
        with tempfile.TemporaryDirectory() as directory:
            yield Path(directory).resolve()
        return
    try:
        keep.mkdir(parents=True)
    except OSError as error:
        parser.error(f"--keep: cannot create {keep}: {error.strerror}")
    yield keep.resolve()
