"""The rule for trails of other releases: their actors may behave differently, so a divergence proves no fault."""

from audit.reading.trails import NodeTrail
from recording import source_digest
from util.version import VERSION


def other_release(trail: NodeTrail) -> str | None:
    """Return the release that recorded the trail, or None if it is this one, has the same code, or is unknown."""
    opened = trail.opened
    if opened is None or opened.recorded_by == VERSION or opened.code == source_digest():
        return None
    return opened.recorded_by


def advice(release: str) -> str:
    """Return the sentences that tell the user which release can replay a trail."""
    return f"Release {release} recorded this run. Use that release to replay it."
