"""Add the names, options, variables, JSON keys and metrics of this checkout to the lists of what was released."""

import argparse
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.released.interface import inputs, outputs, python_names, released, save


def main() -> None:
    argparse.ArgumentParser(prog="python -m tests.released.interface", description=__doc__).parse_args()
    with TemporaryDirectory() as scratch:
        offered = {"inputs": set(inputs.offered()), "outputs": set(outputs.offered(Path(scratch)))}
    breaks = [f"{line} is gone" for kind, lines in offered.items() for line in released(kind) if line not in lines]
    breaks += python_names.breaks(released("python_names"))
    if breaks:
        sys.exit("\n".join((*breaks, "This checkout breaks earlier releases, so nothing was added.")))
    names = {line.split()[0]: line for line in (*released("python_names"), *python_names.offered())}
    for kind, lines in (*offered.items(), ("python_names", set(names.values()))):
        print(f"{kind}.txt: {len(lines.difference(released(kind)))} lines added or extended")
        save(kind, lines)


if __name__ == "__main__":
    main()
