"""Which files of trails are in a directory."""

from dataclasses import dataclass
from pathlib import Path

from capture.events import FILE, PRINTED
from trail.format import TrailFile, trail_file

__all__ = ["Listing", "ReadError", "TrailFile", "holds_a_trail", "listing", "reason_of", "trail_file"]


class ReadError(Exception):
    """Nothing at all can be shown; one sentence says why, and what can be done."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listing:
    """What is in a directory: the files of trails, in order, and the names of everything else."""

    files: tuple[TrailFile, ...]
    others: tuple[str, ...]


def listing(directory: Path, wanted: str = "the directory that holds all trails of the run") -> Listing:
    """Look into `directory`; raises ReadError, which asks for what is `wanted`, when it is none."""
    try:
        names = sorted(path.name for path in directory.iterdir())
    except FileNotFoundError:
        raise ReadError(f"{directory}: there is no such directory.") from None
    except NotADirectoryError:
        raise ReadError(f"{directory} is a file; name {wanted}.") from None
    except OSError as error:
        raise ReadError(f"{directory}: the directory cannot be read: {reason_of(error)}.") from None
    found = {name: trail_file(name) for name in names}
    return Listing(
        files=tuple(sorted(file for file in found.values() if file is not None)),
        others=tuple(name for name, file in found.items() if file is None and not is_network_file(name)),
    )


def is_network_file(name: str) -> bool:
    """Whether the simulator writes a file of this name beside the replicas' trails."""
    return name == FILE or name.endswith(PRINTED)


def holds_a_trail(directory: Path) -> bool:
    """Whether any file in `directory` is named like one of a trail; of one that cannot be read nobody knows."""
    try:
        return any(trail_file(path.name) or path.name == FILE for path in directory.iterdir())
    except OSError:
        return False


def reason_of(error: OSError) -> str:
    """Why the system refused, in the middle of a sentence."""
    return (error.strerror or "unknown reason").lower()
