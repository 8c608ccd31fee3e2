"""The password on which the nodes' password files agree, and its record.

The first file to be reported sets the password, so that no member stays open. After that, it changes when a majority of
the voters has reported the same other one. So one wrong file changes nothing, and one dead node prevents no change.

The record holds the password's hash, and then those of the voters that differ: `password#2bb8... 0003=password#9f86...`

The hash is in the log so that no member decides by its own options. A file never changes what `ACL SETUSER` has set,
because a stale file would otherwise bring a revoked password back.
"""

from collections import Counter
from collections.abc import Container, Mapping
from dataclasses import dataclass, field
from typing import Self

from util.secret_values import PASSWORD_MARK


@dataclass(frozen=True, slots=True)
class FilePassword:
    """The hash of the agreed password, which is empty if there is none, and the differing hashes by voter."""

    agreed: str = ""
    differing: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def parse(cls, content: str | None) -> Self:
        """Decode the record, which may be missing."""
        agreed, *others = (content or "").replace(PASSWORD_MARK, "").split(" ")
        return cls(agreed, dict(each.split("=") for each in others))

    def __str__(self) -> str:
        """Return the record's content; empty if there is no password."""
        others = (f"{node}={PASSWORD_MARK}{each}" for node, each in sorted(self.differing.items()))
        return " ".join((PASSWORD_MARK + self.agreed, *others)) if self.agreed else ""

    def after_report(self, node: str, reported: str, voters: Container[str] | None, majority: int) -> FilePassword:
        """Return the state after a node has reported its file's hash, which is empty without a file.

        `voters` is None while the cluster has its initial members, all of which vote.
        """
        files = {
            each: found
            for each, found in {**self.differing, node: reported}.items()
            if found and (voters is None or each in voters)
        }
        winners = (found for found, count in Counter(files.values()).items() if count >= majority)
        agreed = next(winners, self.agreed or reported)
        return FilePassword(agreed, {each: found for each, found in files.items() if found != agreed})
