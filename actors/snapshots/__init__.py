"""Snapshots and log compaction (Raft §7): the record format, the stored snapshot, and its transfer to a follower."""

from typing import TYPE_CHECKING

from util.lazy_imports import lazy_attributes

if not TYPE_CHECKING:  # what earlier releases imported from a module of this name
    __getattr__ = lazy_attributes(__name__, {"actors.snapshots.store": ("Snapshots",)})
