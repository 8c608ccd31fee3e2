"""The seed that has caught each mutant last. It is played first: to find it again may take a thousand others.

It is only a hint. After a change of the actors a seed may mean another run, and then the search begins at 0.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final

FILE: Final = Path(__file__).with_name("seeds.json")


def remembered(file: Path = FILE) -> dict[str, int]:
    """Seeds by the names of mutants."""
    return dict(json.loads(file.read_text("utf-8")))


def remember(seeds: Mapping[str, int], file: Path = FILE) -> None:
    """Write these down, beside those of other mutants."""
    file.write_text(json.dumps({**remembered(file), **seeds}, indent=2, sort_keys=True) + "\n", "utf-8")
