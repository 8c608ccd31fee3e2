"""The gateway judges its node's lag only by the samples that it is sent."""

import math
from types import SimpleNamespace

from kvstore.gateway.stall import StallDetector
from messages.kvstore.gateway import ProgressSampled


def lagging() -> StallDetector:
    detector = StallDetector(SimpleNamespace(leader="0002", leader_applied=0, unaccepted_since=math.inf), 1.0)
    assert not is_stalled(detector, applied=5, at=0.0)
    return detector


def is_stalled(detector, *, applied, at) -> bool:
    detector.on_progress(ProgressSampled(last_applied=applied, leader_commit_index=9, at=at))
    return detector.check(at)


def test_node_is_stalled_from_a_second_behind_until_it_catches_up():
    detector = lagging()
    assert not is_stalled(detector, applied=8, at=0.75)
    assert is_stalled(detector, applied=8, at=1.0)
    assert not is_stalled(detector, applied=9, at=1.25)


def test_late_sample_is_no_stall():
    assert not lagging().check(5.0)
