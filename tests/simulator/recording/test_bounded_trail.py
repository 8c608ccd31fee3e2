"""The trail of a directed test keeps its beginning and its end, and stays readable."""

import json

from simulator.grading.run import CONFIG
from simulator.recording import bounded_trail
from simulator.report import trails


def test_flood_loses_only_messages_from_its_middle(tmp_path, monkeypatch):
    monkeypatch.setattr(bounded_trail, "PART_BYTES_MAX", 5_000)
    clock = iter(range(10**6))
    trail = bounded_trail.BoundedTrail(tmp_path, clock=lambda: next(clock) / 1000)
    trail.begin(CONFIG, scenario="flood", program="", seed=1)
    payload = b'{"src": "0000", "dst": "0001", "leader": "0000", "type": "append"}'
    for count in range(1, 1001):
        trail.arrived(max(trail.sent("0000", "0001", "append", payload, "under way") - 30, 1), is_received=True)
        if count == 500:
            trail.noted("in the middle")
        trail.on_idle()
    trail.close()
    text = (tmp_path / "network.jsonl").read_text()
    events = [json.loads(line) for line in text.splitlines()]
    sent, arrived = (
        {each["number"] for each in events if each["event"] == f"datagram.{kind}"} for kind in ("sent", "arrived")
    )
    assert len(text) < 12_000
    assert {1, 1000} | arrived <= sent
    assert "in the middle" in text
    assert f"omits the last {1000 - len(sent):,} messages" in text
    times = [each["at"] for each in events if "omits" not in each.get("text", "")]
    assert times == sorted(times)
    trails.show(tmp_path, tmp_path / "page.html", "flood")
