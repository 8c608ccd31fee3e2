"""Source for `restore --from`: picks the most up-to-date log among the directories of stopped replicas."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from actors.consensus.quorum import majority
from server.backup.format import BackupError
from server.backup.image import Image, open_image
from storage.schema import DISPUTED, QUARANTINED, replicas_in


@contextmanager
def open_newest_image(directories: Collection[Path], *, incomplete: bool) -> Iterator[Image]:
    """Open the data of the replica with the most up-to-date log among `directories`.

    If they hold a majority of the voters, that log has all acknowledged writes (Raft §5.4.1). Raises BackupError if
    they cannot be read, or if they hold no majority and `incomplete` is false.
    """
    places = [place for directory in directories for place in _replicas(directory)]
    ends = {}
    founders: set[tuple[str, ...]] = set()
    for place in places:
        with open_image(place) as image:
            ends[image.identity.replica] = (image.last.term, image.last.index, not describe_quarantine(place), place)
            if image.configuration is None:
                founders.add(image.identity.members)
    if len(founders) > 1:
        raise BackupError("The --from directories belong to different clusters.")
    chosen, (*_, best) = max(ends.items(), key=lambda each: each[1])
    if refusal := describe_quarantine(best):
        raise BackupError(refusal)
    for node, (*_, is_trusted, place) in ends.items():
        records = (best / f"{DISPUTED}-{node}", place / f"{DISPUTED}-{chosen}", place / f"{QUARANTINED}-{chosen}")
        if is_trusted and any(each.exists() for each in records):
            raise BackupError(
                f"The data in {best} differs from that in {place}. Leave out the node with the wrong data."
            )
    with open_image(best) as image:
        found = [node for node in image.voters if node in ends]
        if len(found) < majority(len(image.voters)) and not incomplete:
            raise BackupError(
                f"Found only {', '.join(found)} of the voters {', '.join(image.voters)}, so acknowledged writes may be "
                "missing. Give the directories of a majority, or use --incomplete."
            )
        yield image


def describe_quarantine(replica: Path) -> str:
    """Return why the data in a replica's directory must not become that of a new cluster; empty if it may."""
    if not (mark := replica / QUARANTINED).exists():
        return ""
    return (
        f"The data in {replica} differs from that of the majority, so some of it is wrong. Use only other nodes or a "
        f"backup. To use it nevertheless, delete {mark}."
    )


def _replicas(directory: Path) -> tuple[Path, ...]:
    try:
        found = replicas_in(directory)
    except OSError as error:
        raise BackupError(f"Cannot read {directory}: {(error.strerror or str(error)).lower()}.") from None
    if not found:
        raise BackupError(f"{directory} contains no replica data.")
    return found
