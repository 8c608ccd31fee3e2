"""The page opens at the first failure or fault, with faded heartbeats and a list of the key events."""

import subprocess
import sys
from pathlib import Path

import pytest

from audit.__main__ import main
from tests.audit.page.open_page import opened
from tests.layout import ROOT
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.virtual import report
from tests.simulator.play.sessions import new_session, output

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def killed(tmp_path_factory):
    page = tmp_path_factory.mktemp("killed") / "run.html"
    command = [sys.executable, "-m", "simulator", "kill-leader", "--virtual", "--seed=1", f"--page={page}"]
    subprocess.run(command, cwd=ROOT, check=True, capture_output=True)
    return page


def test_page_opens_from_the_first_fault_to_the_next_leader_and_a_click_shows_the_election(chrome, killed):
    shown = opened(chrome, killed)
    fault, leader = "#panel-events:not([hidden]) [aria-current]", "#panel-events li:has(.fault) ~ li .leader"
    killed_at, elected_at = (float(shown.text(f"{each} time")) for each in (fault, leader))
    begin, end = shown.describe("view")
    assert shown.text(f"{fault} span").startswith("killed")
    assert killed_at - 1 < begin < killed_at < elected_at < end < elected_at + 1
    shown.press_button(leader)
    begin, end = shown.describe("view")
    assert killed_at < begin < elected_at < end
    assert "became LEADER of term 2" in shown.text("#step-caption")
    shown.press_button("#zoom-all")
    assert 0 < shown.number("drawn.faded") < shown.number("drawn.messages")
    assert chrome.errors == []


def test_page_of_play_opens_at_its_partition(chrome, tmp_path):
    output(new_session(), "put a 1", "partition leader", "wait", "heal", f"page {tmp_path}/play.html")
    shown = opened(chrome, tmp_path / "play.html")
    assert shown.text("#panel-events .fault[aria-current] span") == "a partition: 0001 0002 0003 0004 | 0000"


def test_resized_diagram_is_drawn_again_before_the_browser_paints_it(chrome, killed):
    opened(chrome, killed)
    assert chrome.evaluate("""new Promise((done) => {
        const canvas = document.getElementById("canvas");
        document.querySelector("header").hidden = true;
        new ResizeObserver(() => done(canvas.height === canvas.clientHeight * devicePixelRatio)).observe(canvas);
    })""")


def test_page_of_a_stored_trail_opens_on_its_failure_unless_a_time_range_is_given(chrome, tmp_path):
    result, page = report(Textbook, ["one-vote"], "one-vote", 1, tmp_path), tmp_path / "again.html"
    graded = opened(chrome, Path(result.page))
    view, events = graded.describe("view"), graded.text("#panel-story ol")
    assert main(["page", str(tmp_path), "-o", str(page)]) == 0
    shown = opened(chrome, page)
    assert shown.text("#panel-story:not([hidden]) ol") == events
    assert shown.describe("view") == pytest.approx(view, abs=0.002)
    assert 0 < shown.number("drawn.faded") < shown.number("drawn.messages")
    assert main(["page", str(tmp_path), "-o", str(tmp_path / "part.html"), "--from=1", "--to=2"]) == 0
    assert opened(chrome, tmp_path / "part.html").describe("view") == pytest.approx([1, 2], abs=0.2)
