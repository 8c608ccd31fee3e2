"""Prints the part of `requirements.lock` that `make run` or `make test` needs: `locked_packages.py run|test`.

There is one lock file, so that the parts cannot pin different versions. Its `# via` comments say which package needs
which. This runs before anything is installed, so it uses only the standard library.
"""

import re
import sys
import tomllib
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parent.parent
EXTRAS: Final = {"run": ("client",), "test": ("dev", "s3")}
"""The extras of each part. An extra that `dev` includes counts only if it is listed too, which leaves out Dask."""


def locked_packages(part: str) -> dict[str, str]:
    """Return the lock file's entries that the part needs, by package name."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    optional = [each for extra in EXTRAS[part] for each in project["optional-dependencies"][extra]]
    lock = (ROOT / "requirements.lock").read_text("utf-8")
    entries = {_name(entry): entry for entry in re.findall(r"^\w.*\n(?: .*\n)*", lock, re.MULTILINE)}
    needed_by = {name: set(re.findall(r"# (?:via|  ) *([\w.-]+)\n", entry)) for name, entry in entries.items()}
    needed = set(map(_name, [*project["dependencies"], *optional]))
    while more := {name for name in entries.keys() - needed if needed_by[name] & needed}:
        needed |= more
    return {name: entry for name, entry in entries.items() if name in needed}


def _name(requirement: str) -> str:
    return re.split(r"[^\w.-]", requirement)[0].lower().replace("_", "-").replace(".", "-")


if __name__ == "__main__":
    sys.stdout.writelines(locked_packages(sys.argv[1]).values())
