"""Old replicas that are stopped, as the beginning of a new cluster: the one whose log is the most up to date."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from actors.consensus.quorum import majority
from server.backup.format import BackupError
from server.backup.image import Image, open_image
from storage.schema import replicas_in


@contextmanager
def open_newest_image(directories: Collection[Path], *, incomplete: bool) -> Iterator[Image]:
    """What their cluster had acknowledged: in a majority, the log with the latest end has all of it (Raft §5.4.1).

    Raises BackupError; unless `incomplete`, also where fewer of them are there.
    """
    places = [place for directory in directories for place in _replicas(directory)]
    ends = {}
    founders: set[tuple[str, ...]] = set()
    for place in places:
        with open_image(place) as image:
            ends[image.identity.replica] = (image.last.term, image.last.index, place)
            if image.configuration is None:
                founders.add(image.identity.members)
    if len(founders) > 1:
        raise BackupError("These directories belong to different clusters: name those of one.")
    _, _, best = max(ends.values())
    with open_image(best) as image:
        found = [node for node in image.voters if node in ends]
        if len(found) < majority(len(image.voters)) and not incomplete:
            raise BackupError(
                f"Only {', '.join(found)} of the cluster {', '.join(image.voters)} can be found there, and what was "
                "acknowledged may be missing: name the directories of a majority, or say --incomplete."
            )
        yield image


def _replicas(directory: Path) -> tuple[Path, ...]:
    try:
        found = replicas_in(directory)
    except OSError as error:
        raise BackupError(f"{directory} cannot be read: {(error.strerror or str(error)).lower()}.") from None
    if not found:
        raise BackupError(f"{directory} holds nothing that a replica has stored.")
    return found
