"""The rule for trails of other releases: their actors may behave differently, so a divergence proves no fault."""

from typing import Final

from audit.reading.trails import NodeTrail
from audit.replaying.machines import is_machine_edited
from recording import source_digest
from util.version import VERSION

COMMITS: Final = {
    "0.1.0": "7ebd869",
    "0.2.0": "d36b570",
    "0.3.0": "5ef8c62",
    "0.4.0": "5d2be4b",
    "0.5.0": "cbb5802",
    "0.6.0": "d319c13",
    "0.7.0": "67d1ba9",
    "0.8.0": "5b91389",
    "0.9.0": "310834b",
    "0.10.0": "3c6076d",
    "1.0.0": "d62b27f",
    "1.1.0": "c76f565",
    "2.0.0": "01c185c",
    "2.1.0": "65beb9e",
}
"""The commit of each earlier release, as in `tests/released/README.md`. The repository has no tags."""


def other_release(trail: NodeTrail) -> str | None:
    """Return the release that recorded the trail, or None if it is this one, has the same code, or is unknown."""
    opened = trail.opened
    if opened is None or opened.recorded_by == VERSION or opened.code == source_digest():
        return None
    return opened.recorded_by


def has_other_code(trail: NodeTrail) -> bool:
    """Return True if the actors or the user's machine have other code now than when the trail was recorded."""
    return trail.opened is not None and (trail.opened.code != source_digest() or is_machine_edited(trail.opened))


def advice(release: str) -> str:
    """Return the sentences that tell the user which release can replay a trail."""
    return f"Release {release} recorded this run. Use that release to replay it. {installation(release)}"


def installation(release: str) -> str:
    """Return the sentence that says how to get a release."""
    if release not in COMMITS:
        return "The newest tests/released/README.md in the repository lists each release's commit."
    return f"In a clone, run 'git checkout {COMMITS[release]} && make environment', and use its .venv/bin/typed-raft."
