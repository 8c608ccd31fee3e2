"""The report and the page of a failed directed test, from runs in simulated time."""

import json
import re
import tempfile
from dataclasses import replace
from html import unescape
from pathlib import Path

import pytest

from audit.page.command import SUMMARY_WIDTH
from simulator.grading.report import Report, as_plain_text
from tests.audit.browser import browser, chromium
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.virtual import report


@pytest.fixture(scope="module")
def one_vote(tmp_path_factory):
    return report(Textbook, ["one-vote"], "one-vote", 1, tmp_path_factory.mktemp("one-vote"))


def time_of(result, text):
    return next(float(line.split()[0]) for line in result.events if text in line)


def summary_of(result):
    return unescape(re.search(r"<pre>(.*?)</pre>", Path(result.page).read_text(), re.DOTALL)[1])


def test_one_vote_report_dates_the_partition_at_its_first_lost_message(one_vote):
    trail = map(json.loads, (Path(one_vote.page).parent / "network.jsonl").read_text().splitlines())
    cut_at, campaign_at = time_of(one_vote, "the leader, is cut off"), time_of(one_vote, "campaign in the same term")
    lost = [each["at"] for each in trail if each.get("fate") == "cut off"]
    assert len([at for at in lost if cut_at < at < campaign_at]) > 2
    assert not [at for at in lost if cut_at - 0.1 < at < cut_at - 0.001]


def test_one_vote_report_names_the_term_with_two_leaders_and_the_put_to_each(one_vote):
    text = "\n".join(one_vote.events)
    *leaders, term = re.search(
        r"(\w+) and (\w+) both act as leader: term (\d+) has more than one leader", text
    ).groups()
    assert sorted(re.findall(r"a client sends put .* to (\w+)", text)) == leaders
    assert f"Term {term} had more than one leader" in summary_of(one_vote)


def test_crash_report_shows_the_client_request_that_caused_the_crash(tmp_path):
    result = report(Textbook, ["crash"], "serve", 1, tmp_path)
    assert re.search(r"gets 'get' from \w+ and never replies: {", "\n".join(result.events))


def test_terminal_and_page_use_the_same_terms(one_vote):
    rules = (replace(one_vote, repeat="typed-raft grade"),)
    printed = as_plain_text(Report(program="", seed=1, passed=False, duration_s=1.0, rules=rules))
    summary = " ".join(summary_of(one_vote).split())
    assert all(term in printed and term in summary for term in ("Hint: ", "Wrong repl"))
    assert all(term in summary for term in ("stepped down", "run ended"))
    assert not re.search("guess|nobody|it names|stopped", summary)


def test_page_summary_fits_its_panel_and_wraps_events_to_the_right_of_their_timestamps(one_vote):
    summary = summary_of(one_vote)
    assert max(map(len, summary.splitlines())) <= SUMMARY_WIDTH
    wrapped = re.findall(r"^( +\d+\.\d{3}  )\S.*\n( +)[a-z]", summary, re.MULTILINE)
    assert wrapped
    assert all(len(indent) == len(timestamp) for timestamp, indent in wrapped)


@pytest.mark.processes
def test_page_opens_on_the_failure_with_whole_notes_and_no_horizontal_scrolling(one_vote):
    chromium()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, browser(Path(profile)) as chrome:
        chrome.open(Path(one_vote.page))
        chrome.settle()
        begin, end = chrome.evaluate("window.viewer.describe().view")
        notes = chrome.evaluate("window.viewer.describe().drawn.notes")
        width = chrome.evaluate("document.getElementById('canvas').clientWidth")
        panel = "document.getElementById('panel-summary')"
        assert chrome.evaluate(f"{panel}.scrollWidth <= {panel}.clientWidth")
    assert begin < time_of(one_vote, "both act as leader") < time_of(one_vote, "returns ''") < end < begin + 0.1
    (note,) = [each for each in notes if each["text"].startswith("both leaders")]
    assert note["text"].endswith("but not each other")
    assert 0 <= note["left"] < note["right"] <= width
