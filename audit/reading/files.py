"""Discovery of the trail files in a directory."""

from dataclasses import dataclass
from pathlib import Path

from messages.ids import padded_id
from trail.format import LOCK, TrailFile, trail_file
from trail.network.events import FILE, PRINTED
from util.presence import matching
from util.wording import reason_of

__all__ = ["Listing", "ReadError", "TrailFile", "holds_a_trail", "listing", "padded_name", "reason_of", "trail_file"]


class ReadError(Exception):
    """An error that ends an audit command. Its message is one sentence with the cause and, if known, the remedy."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listing:
    """The contents of a directory: its trail files, sorted, and the names of unrelated files."""

    files: tuple[TrailFile, ...]
    others: tuple[str, ...]


def listing(directory: Path, wanted: str = "the directory that holds all trails of the run") -> Listing:
    """List the files in `directory`. Raises ReadError if that fails.

    `wanted` describes the expected argument, for the error message if `directory` is a plain file.
    """
    try:
        names = sorted(path.name for path in directory.iterdir())
    except FileNotFoundError:
        raise ReadError(f"{directory}: no such directory.") from None
    except NotADirectoryError:
        raise ReadError(f"{directory} is a file; specify {wanted}.") from None
    except OSError as error:
        raise ReadError(f"{directory}: the directory cannot be read: {reason_of(error)}.") from None
    found = {name: trail_file(name) for name in names if not name.endswith(LOCK)}
    return Listing(
        files=tuple(sorted(file for file in found.values() if file is not None)),
        others=tuple(name for name, file in found.items() if file is None and not is_network_file(name)),
    )


def is_network_file(name: str) -> bool:
    """Return True if `name` is a file that the simulator writes: the network's trail or a replica's captured output."""
    return name == FILE or name.endswith(PRINTED)


def holds_a_trail(directory: Path) -> bool:
    """Return True if `directory` contains a file with the name of a trail file. Raises OSError."""
    return any(trail_file(path.name) or path.name == FILE for path in matching(directory, "*"))


def padded_name(name: str) -> str:
    """Return the name of a replica or of its process with the leading zeros that a user may omit: `1.2` is `0001.2`."""
    node, dot, process = name.partition(".")
    return f"{padded_id(node) or node}{dot}{process}"
