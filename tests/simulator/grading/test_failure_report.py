"""The report and the page of a failed directed test, from runs in simulated time."""

import json
import re
import tempfile
from dataclasses import replace
from html import unescape
from itertools import combinations
from pathlib import Path

import pytest

from audit.page.command import SUMMARY_WIDTH
from simulator.explain.formatting import abridged
from simulator.grading.diagnosis import diagnose
from simulator.grading.outcomes import Outcome
from simulator.grading.report import Report, as_plain_text
from simulator.run.notable_events import Entry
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


def test_report_numbers_the_events_that_have_a_time(tmp_path):
    rules = (replace(report(Textbook, ["crash"], "serve", 1, tmp_path), repeat="typed-raft grade"),)
    printed = as_plain_text(Report(program="", seed=1, passed=False, duration_s=1.0, rules=rules))
    assert re.findall(r"^ +(\d+)\. +\d+\.\d{3}  ", printed, re.MULTILINE) == ["1", "2", "3"]
    assert re.search(r"^ {16}\| KeyError", printed, re.MULTILINE)


def overlaps(labels):
    def is_apart(one, other):
        return one["right"] <= other["left"] or one["bottom"] <= other["top"]

    return [(a["text"], b["text"]) for a, b in combinations(labels, 2) if not is_apart(a, b) and not is_apart(b, a)]


@pytest.mark.processes
def test_page_opens_on_all_events_of_the_report_and_steps_through_them_without_overlapping_labels(one_vote):
    chromium()
    events = [each.split(maxsplit=1) for each in one_vote.events]
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, browser(Path(profile)) as chrome:
        chrome.open(Path(one_vote.page))
        chrome.settle()
        listed = "[...document.querySelectorAll('#panel-story:not([hidden]) li button')]"
        items = chrome.evaluate(f"{listed}.map((item) => [...item.children].map((part) => part.textContent))")
        frames, captions = [chrome.evaluate("window.viewer.describe().drawn")], []
        for _ in events:
            chrome.press(".")
            chrome.settle()
            frames.append(chrome.evaluate("window.viewer.describe().drawn"))
            captions.append(chrome.evaluate("document.getElementById('step-caption').textContent"))
        chrome.evaluate("document.getElementById('tab-summary').click()")
        panel = "document.getElementById('panel-summary')"
        assert chrome.evaluate(f"{panel}.scrollWidth <= {panel}.clientWidth")
    numbers = [str(number) for number, _ in enumerate(events, 1)]
    assert items == [[number, *event] for number, event in zip(numbers, events, strict=True)]
    assert captions == [f"{number}. {text}" for number, (_, text) in zip(numbers, events, strict=True)]
    assert [each["text"] for each in frames[0]["labels"][: len(events)]] == numbers
    assert all(place in [each["place"] for each in frame["story"]] for place, frame in enumerate(frames[1:]))
    assert [overlaps(frame["labels"]) for frame in frames] == [[]] * len(frames)


def test_long_list_of_steps_keeps_the_put_that_the_reason_names(tmp_path):
    events = tuple(Entry(at=number, text=f"a client sends put k1 = v{number} to 0000") for number in range(100))
    outcome = Outcome(verdict="failed", reason="0000 had acknowledged v5, v50", events=events, advice="Guess.")
    steps = [each.text for each in diagnose(outcome, tmp_path).steps]
    assert len(steps) <= 24
    assert {events[5].text, events[50].text} <= set(steps)


def test_long_message_is_quoted_with_the_fields_after_its_entries():
    message = json.dumps({"type": "append", "entries": [{"value": "é" * 32}] * 40, "commit": 17}).encode()
    assert abridged(message) == '{"type": "append", "entries": ["… 40 omitted"], "commit": 17}'
