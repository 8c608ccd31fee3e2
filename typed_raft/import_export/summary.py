"""The counts with which an import or an export ends."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field

from kvstore.rdb.model import TYPES
from typed_raft.import_export.errors import describe_key
from typed_raft.import_export.later_objects import describe_later
from typed_raft.import_export.object_spool import ObjectName
from util.wording import counted


def describe_counts(counts: Counter[str]) -> str:
    """Format counts by type, as in `3 keys (2 string, 1 hash) and 1 function library`."""
    keys, libraries = sum(counts[type_] for type_ in TYPES), counts["library"]
    text = f"{keys:,} key{'' if keys == 1 else 's'}"
    if keys:
        text += f" ({', '.join(f'{counts[type_]:,} {type_}' for type_ in TYPES if counts[type_])})"
    if libraries:
        text += f" and {libraries:,} function {'library' if libraries == 1 else 'libraries'}"
    return text


@dataclass
class Progress:
    """The writes and deletions of an import that the cluster has confirmed so far."""

    keys: int = 0
    """The keys that belong to no object."""
    objects: int = 0
    libraries: bool = False
    conflicts: list[str] = field(default_factory=list)
    """A phrase for each key and object that a revert has left, because a client has changed it since the check."""

    def note_keys(self, db: int, count: int, kept: Collection[str] = ()) -> None:
        """Count keys, of which those in `kept` were conflicts."""
        self.keys += count - len(kept)
        self.conflicts += (describe_key(db, name) for name in kept)

    def describe(self) -> str:
        """Return a sentence with the counts."""
        keys, objects = counted(self.keys, "key"), counted(self.objects, "object")
        return f"Written or deleted so far: {keys} and {objects}{', and the libraries' if self.libraries else ''}."


@dataclass
class Tally:
    """The numbers of keys that an import changes or leaves alone."""

    counts: Counter[str] = field(default_factory=Counter)
    """The source's keys of each type, and its libraries, that the cluster has once the import is complete."""
    created: int = 0
    overwritten: int = 0
    unchanged: int = 0
    newer: int = 0
    """Keys that `--only-missing` leaves with their other values."""
    deleted: int = 0
    """Keys that `--revert` deletes."""
    surplus: int = 0
    """Keys that are deleted because they belong to a replaced object, and the source lacks them."""
    left_over: int | None = None
    """Selected keys that only the cluster has; None if they were not counted."""
    later_objects: Collection[ObjectName] = ()
    """Objects that an undo leaves, although restored objects may have called them."""
    overdue_timers: int = 0
    """Timers that run as soon as their objects are written. They may have run before."""
    unsupported: int = 0
    expired: int = 0
    kept: int = 0
    """Expired keys that exist in the cluster, and keep their current values there."""
    lock_keys: int = 0
    ephemeral_keys: int = 0

    def lines(self, origin: str, *, is_dry_run: bool, is_undo: bool) -> list[str]:
        """Return the summary of an import. `origin` ends its first sentence."""
        lines = [f"{'Would import' if is_dry_run else 'Imported'} {describe_counts(self.counts)}{origin}."]
        if self.unchanged:
            lines.append(f"Of these, already in the cluster: {self.unchanged:,}.")
        if is_undo:
            left_over = (
                "" if self.left_over is None else f"; left over, as only the cluster has them: {self.left_over:,}"
            )
            verb = "to be created" if is_dry_run else "created"
            lines.append(f"Keys {verb}: {self.created:,}; overwritten: {self.overwritten:,}{left_over}.")
        deleted = "To be deleted" if is_dry_run else "Deleted"
        notes = {
            "Left out because they exist with other values": self.newer,
            f"{deleted}, as they did not exist before": self.deleted,
            f"{deleted} from replaced objects": self.surplus,
            "Overdue timers, which run at once even if they have run before": self.overdue_timers,
            "Left out as unsupported": self.unsupported,
            "Left out as expired or empty": self.expired,
            "Expired keys that exist in the cluster, and keep their current values": self.kept,
            "Left out as keys of locks": self.lock_keys,
            "Left out as ephemeral keys": self.ephemeral_keys,
        }
        lines += [f"{note}: {count:,}." for note, count in notes.items() if count]
        return lines + describe_later(self.later_objects)
