"""The seed that last caught each mutant, which is run first because a search may take a thousand seeds.

It is only a hint: after a change to the actors, a seed may give another run, and the search then starts at 0.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final

FILE: Final = Path(__file__).with_name("seeds.json")


def remembered(file: Path = FILE) -> dict[str, int]:
    """Return the recorded seeds by mutant name."""
    return dict(json.loads(file.read_text("utf-8")))


def remember(seeds: Mapping[str, int], file: Path = FILE) -> None:
    """Record these seeds, and keep those of other mutants."""
    file.write_text(json.dumps({**remembered(file), **seeds}, indent=2, sort_keys=True) + "\n", "utf-8")
