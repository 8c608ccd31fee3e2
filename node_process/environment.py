"""The first step of `./node.py`: switching to the project's virtual environment if this Python is not sufficient.

`node.py` runs this file by its path, because the project may not be importable before the switch. Both files must parse
on any Python 3, and this one must run on it up to the switch.
"""

import importlib.util
import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
_MSGSPEC = (0, 22) if os.environ.get("RAFT_MACHINE") else (0, 20)
REQUIREMENTS = {"msgspec": (_MSGSPEC, ()), "pykka": ((4, 5), (5,)), "structlog": ((25,), ())}
"""Required packages: the minimum version, and the first one that is refused, if any.

`pyproject.toml` installs only tested releases. A later one that is already installed may well work, so it is accepted.
The key-value map works with an older msgspec. With that, a user's machine could give other results than on its peers.
"""


def is_installed(name: str) -> bool:
    """Check that a package is installed in a supported version. A package without version metadata is accepted.

    The version is read from the name of the metadata directory, because `importlib.metadata` is too slow for startup.
    """
    found = importlib.util.find_spec(name)
    if found is None or found.origin is None:
        return False
    least, below = REQUIREMENTS[name]
    for entry in os.listdir(os.path.dirname(os.path.dirname(found.origin))):  # noqa: PTH120, PTH208 # faster
        package, _, rest = entry.partition("-")
        if package.lower() == name and rest.endswith((".dist-info", ".egg-info")):
            version = tuple(int(part) for part in rest.split("-")[0].split(".") if part.isdigit())
            return least <= version and (not below or version < below)
    return True


def use_environment(script: Path) -> None:
    """Re-execute `script` in the project's `.venv`, unless this Python meets all requirements; exit if neither does."""
    if sys.version_info >= (3, 14) and all(is_installed(name) for name in REQUIREMENTS):
        return
    environment = ROOT / ".venv"
    python = environment / "bin" / "python"
    if os.access(python, os.X_OK) and Path(sys.prefix).resolve() != environment.resolve():
        os.execv(str(python), [str(python), str(script), *sys.argv[1:]])  # noqa: S606 # needs no shell
    sentence = "node.py needs Python 3.14 or newer with at least {}: run 'make environment' in {} once."
    needed = ("{} {}".format(name, ".".join(map(str, least))) for name, (least, _) in REQUIREMENTS.items())
    sys.stderr.write(sentence.format(", ".join(needed), ROOT) + "\n")
    sys.exit(2)


if __name__ == "__main__":
    script = globals().get("SCRIPT", ROOT / "node.py")  # the file that runs this one, which may be a copy
    use_environment(script)
    if script.parent != ROOT:
        sys.path.insert(0, str(ROOT))
    from util.lazy_imports import pause_gc

    pause_gc()  # until `node.py` has imported its modules
