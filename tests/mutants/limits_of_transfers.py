"""Bugs in what a leader keeps for a follower's snapshot: the log on its disk, and the changes that it holds back."""

from typing import Final

from tests.mutants.mutant import Mutant

_SNAPSHOTS: Final = "actors/snapshots/store.py"

LIMITS_OF_TRANSFERS: Final = (
    Mutant(
        name="free-space-is-ignored",
        file="actors/log_store.py",
        right="self._snapshots.note_free_space(message.free_bytes)",
        wrong="pass",
        bug="The log store ignores the samples of free disk space.",
        shows="The log that it keeps for a stalled follower fills the disk.",
        situation="small_disks",
    ),
    Mutant(
        name="long-log-is-kept-on-any-disk",
        file=_SNAPSHOTS,
        right="return (self._free_bytes or 0) >= kept_bytes + self._margin_bytes",
        wrong="return True",
        bug="A log beyond its usual size is kept whatever space is left.",
        shows="It fills the disk.",
        situation="small_disks",
    ),
    Mutant(
        name="merged-steps-keep-the-older-value",
        file=_SNAPSHOTS,
        right="            changes |= current\n",
        wrong="            changes |= step.changes\n",
        bug="When several held-back steps are merged, an older value replaces a newer one.",
        shows="The stored snapshot differs from the log.",
        situation="small_disks",
    ),
    Mutant(
        name="merged-steps-get-an-earlier-index",
        file=_SNAPSHOTS,
        right="_HeldBack(self._latest_index, changes, after)",
        wrong="_HeldBack(self._held_back[-count].last_included, changes, after)",
        bug="A merged step ends at the index of its first step.",
        shows="The stored snapshot has changes of later entries.",
        situation="small_disks",
    ),
)
