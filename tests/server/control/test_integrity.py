"""The protection of copies that the integrity actor asks for at a node's start."""

import pytest
from structlog import get_logger

from messages.consensus import RefuseSnapshots
from messages.log_store import HoldSnapshots
from server.control.host import Host
from server.control.integrity import DataIntegrity
from server.control.messages import ControlOptions, RequestComparison
from tests.actors.probes import Probe


@pytest.mark.parametrize(
    ("markers", "refusals", "holds"),
    [
        ({}, [], []),
        ({"differing": ("0002",)}, [RefuseSnapshots(is_on=True)], [HoldSnapshots(from_all=True, peers=())]),
        (
            {"outvoted": ("0002",)},
            [RefuseSnapshots(is_on=False, senders=("0002",))],
            [HoldSnapshots(from_all=False, peers=("0002",))],
        ),
    ],
)
def test_stored_markers_apply_before_the_first_report(markers, refusals, holds) -> None:
    to = {name: Probe() for name in ("consensus", "log_store", "store", "health")}
    actor = DataIntegrity(options=ControlOptions(started_at=0.0, **markers), audit=get_logger(), host=Host(), **to)
    actor.on_receive(RequestComparison(after=1))
    assert (to["consensus"].take(), to["log_store"].take()) == (refusals, holds)
