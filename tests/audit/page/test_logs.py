"""The page's view of the logs, its steps, and its marks for killed replicas and lost messages."""

import pytest

from audit.page import write_page
from audit.page.bands import bands_and_endings
from audit.page.logs import log_changes
from audit.reading.times import incarnation_of
from tests.audit.page.open_page import opened
from tests.audit.page.runs import Recorder


def append(recorder, node, after, *terms):
    recorder.took(node, "log_store", "Append", {"after": after, "entries": [{"term": term} for term in terms]})


def conflict():
    """An election of under a millisecond, after which 0002 replaces its last entry and 0003 installs a snapshot."""
    recorder = Recorder()
    for node in ("0001", "0002", "0003"):
        recorder.opened(node)
    append(recorder, "0001", 0, 1, 1)
    append(recorder, "0002", 0, 1, 1, 2)
    recorder.event("0002", "entry.committed", first=1, last=2)
    recorder.now += 10
    recorder.event("0001", "role.changed", role="candidate", term=3)
    recorder.send("0001", "consensus", 1, "request_vote", "0003", term=3)
    recorder.now += 0.0007
    recorder.event("0001", "role.changed", role="leader", term=3)
    recorder.now += 10
    recorder.took("0002", "log_store", "Truncate", {"after": 2})
    append(recorder, "0002", 2, 3)
    recorder.event("0003", "snapshot.installed", last_included=2)
    return recorder


@pytest.fixture
def page(chrome, tmp_path):
    write_page(tmp_path / "run.html", conflict().records, title="", summary="")
    return opened(chrome, tmp_path / "run.html")


def log_of(page, node):
    """The terms in a replica's row; an uncommitted entry has a question mark."""
    boxes = f"[...document.querySelectorAll('[data-log=\"{node}\"] .entry')]"
    return page.browser.evaluate(f"{boxes}.map((e) => e.textContent + (e.matches('.committed') ? '' : '?')).join(' ')")


def test_html_report_shows_an_append_of_several_terms_as_one_log_change_per_term():
    changes = [each[1:4] for each in log_changes(conflict().records) if each.term]
    assert changes == [(1, 2, 1), (1, 2, 1), (3, 3, 2), (3, 3, 3)]


def test_html_report_shows_no_raft_logs_for_an_audit_trail_without_entries():
    recorder = Recorder()
    recorder.opened("0001", level="events")
    recorder.event("0001", "entry.committed", first=1, last=2)
    assert log_changes(recorder.records) == []


@pytest.mark.parametrize("event", ["process.ended", "node.stopped"])
def test_html_report_labels_a_killed_replica_as_killed(event):
    recorder = Recorder()
    recorder.opened("0001")
    recorder.event("0001", "node.stopped", actor="node")
    recorder.event("0001", event, actor="node", how="killed")
    _, (ending,) = bands_and_endings(recorder.records, [incarnation_of(each) for each in recorder.records])
    assert ending.how == "killed"


@pytest.mark.processes
def test_html_report_shows_the_raft_logs_as_of_the_end_of_the_visible_time_range(page):
    assert [log_of(page, node) for node in ("0001", "0002", "0003")] == ["1? 1?", "1 1 3?", "· ·"]
    page.show(0, 5)
    assert [log_of(page, node) for node in ("0002", "0003")] == ["1 1 2?", ""]


@pytest.mark.processes
def test_html_report_shows_a_long_term_in_a_raft_log_by_its_last_digits(chrome, tmp_path):
    recorder = Recorder()
    recorder.opened("0001")
    append(recorder, "0001", 0, 999, 22690, 22691)
    write_page(tmp_path / "run.html", recorder.records, title="", summary="")
    assert log_of(opened(chrome, tmp_path / "run.html"), "0001") == "999? …90? …91?"


@pytest.mark.processes
def test_html_report_stepping_zooms_to_a_short_election_and_updates_the_raft_logs(page):
    page.show(5, 15)
    page.press_button("#step-all")
    page.browser.press(".")
    begin, end = page.describe("view")
    assert "role candidate" in page.text("#step-caption")
    assert 0.0007 < end - begin < 0.02
    page.browser.press(".")
    page.browser.press(".")
    assert "0002: truncates its log after 2" in page.text("#step-caption")
    assert log_of(page, "0002") == "1 1"
    page.browser.press(",")
    assert log_of(page, "0002") == "1 1 2?"
    assert page.browser.errors == []


@pytest.mark.processes
def test_html_report_playback_stops_after_the_last_step(page):
    page.show(15, 25)
    page.press_button("#step-all")
    page.press_button("#step-play")
    paused = "document.getElementById('step-play').textContent === 'Play'"
    page.browser.evaluate(f"new Promise((done) => setInterval(() => {paused} && done(), 50))")
    page.browser.settle()
    assert "0003 installed the leader's snapshot" in page.text("#step-caption")


@pytest.mark.processes
def test_html_report_draws_a_lost_message_past_other_replicas_to_its_receiver(page):
    page.show(9.999, 10.003)
    _, middle = page.place("message", 0)
    lane = page.browser.evaluate("document.querySelector('[data-lane=\"1\"]').getBoundingClientRect().toJSON()")
    assert lane["top"] - 10 < middle < lane["bottom"] + 10
