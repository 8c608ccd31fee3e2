"""The summary and the page count as lost only the datagrams that the simulator's network did not deliver."""

from collections import Counter

import pytest

from audit.decoding.matching import Fate
from audit.page.command import select_records
from audit.page.network import read_network_info
from audit.page.picture import picture
from audit.reading.directory import read
from audit.reading.network.events import events_of
from audit.summary.collector import summary_of
from simulator.scenarios.config import Config
from simulator.scenarios.events import Delay
from simulator.virtual import simulate
from trail.network.events import DatagramSent


@pytest.mark.parametrize("drops", [0.0, 0.2])
def test_datagrams_in_flight_when_a_run_is_stopped_are_not_lost(tmp_path, drops):
    delay = Delay(time=0, min_ms=200, max_ms=500)
    config = Config(lifetime=10, replicas=3, requests=500, mix=0, drops=drops, extra_events=(delay,))
    simulate(config, 1, trails=tmp_path, steps_max=2000)
    sent = (each for _, each in events_of(tmp_path) if isinstance(each, DatagramSent))
    dropped = sum(each.fate == "dropped" and each.type != "hello" for each in sent)
    messages = summary_of(read(tmp_path), now_s=0.0).messages
    assert sum(each.lost for each in messages) == drawn(tmp_path)[Fate.LOST] == dropped
    assert sum(each.unrecorded for each in messages) == drawn(tmp_path)[Fate.UNRECORDED] > 0
    for path in tmp_path.glob("000*.jsonl"):
        path.unlink()
    assert drawn(tmp_path)[Fate.LOST] == dropped


def drawn(directory):
    trails = read(directory)
    return Counter(picture(select_records(trails), known=read_network_info(trails)).messages[5])
