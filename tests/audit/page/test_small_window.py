"""The page, opened from disk in a window of 1024 by 768: nothing is cut off, and the keyboard and the search work."""

import json

import pytest

from audit.__main__ import main
from audit.page import write_page
from simulator.play.command import main as play
from tests.audit.page.open_page import CUT_OFF, opened
from tests.audit.page.runs import Recorder
from tests.simulator.play.sessions import new_session, output

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module", autouse=True)
def small_window(chrome):
    chrome.call("Emulation.setDeviceMetricsOverride", width=1024, height=768, deviceScaleFactor=1, mobile=False)


@pytest.fixture(scope="module")
def session_page(tmp_path_factory):
    page = tmp_path_factory.mktemp("session") / "run.html"
    output(new_session(), "put Café dark\\\\blue", "get Café", "put x 1", "kill leader", "wait", f"page {page}")
    return page


@pytest.fixture
def shown(chrome, session_page):
    yield opened(chrome, session_page)
    assert chrome.errors == []
    assert chrome.requested == [session_page.as_uri()]


def focus(shown, selector):
    shown.browser.evaluate(f"document.querySelector({selector!r}).focus()")


def type_and_enter(shown, text):
    shown.browser.evaluate("document.getElementById('search-for').select()")
    shown.browser.call("Input.insertText", text=text)
    shown.browser.press("Enter")


def test_no_sentence_of_a_lesson_and_no_help_is_cut_off_and_the_diagram_keeps_its_size(chrome, tmp_path):
    assert play(["figure-8", "--trails", str(tmp_path)]) == 0
    assert main(["page", str(tmp_path / "play-1"), "-o", str(tmp_path / "run.html")]) == 0
    page, heights = opened(chrome, tmp_path / "run.html"), set()
    for place in range(chrome.evaluate("document.querySelectorAll('#panel-events li').length")):
        page.press_button(f"#event-{place}")
        assert chrome.evaluate(CUT_OFF) == []
        heights.add(chrome.evaluate("document.getElementById('picture').offsetHeight"))
    assert len(heights) == 1
    page.search("text", "leader")
    for tab in "found", "legend", "record":  # the wide tables of the summary scroll sideways
        page.press_button(f"#tab-{tab}")
        assert chrome.evaluate(CUT_OFF) == [], tab


def test_notices_of_the_footer_are_not_cut_off(chrome, tmp_path):
    recorder = Recorder()
    recorder.opened("0001", level="events")
    recorder.event("0001", "entry.committed", first=1, last=1)
    write_page(tmp_path / "run.html", recorder.records, title="", summary="")
    assert "Messages were not recorded" in opened(chrome, tmp_path / "run.html").text("#notice")
    assert chrome.evaluate(CUT_OFF) == []


def test_space_presses_the_focused_button_each_time_and_otherwise_plays(shown):
    focus(shown, "#side-toggle")
    for is_hidden in True, False:
        shown.browser.press(" ")
        assert shown.browser.evaluate("document.getElementById('side').hidden") is is_hidden
    shown.browser.press("j")
    first = shown.number("pinned.id")
    focus(shown, ".ways button:nth-child(2)")
    shown.browser.press(" ")
    shown.browser.press(" ")
    assert (shown.number("pinned.id"), shown.text("#step-play")) == (first + 2, "Play")
    shown.press_button("#event-0")
    focus(shown, "#canvas")
    shown.browser.press(" ")
    assert shown.text("#step-play") == "Pause"


def test_search_finds_every_listed_event_in_any_case_and_enter_goes_to_it(shown):
    listed = "[...document.querySelectorAll('#panel-events li span')].map((each) => each.textContent)"
    sentences = shown.browser.evaluate(listed)
    assert len(sentences) > 10
    for sentence in sentences:
        type_and_enter(shown, sentence.swapcase())
        assert sentence.lower() in shown.text("#step-caption").lower()


def test_each_enter_goes_to_the_next_match(shown):
    type_and_enter(shown, "became leader")
    matches = shown.describe("found.list")
    assert (shown.number("pinned.id"), shown.text("#search-count")) == (matches[0], f"1 of {len(matches)}")
    shown.browser.press("Enter")
    assert shown.number("pinned.id") == matches[1]
    assert "became LEADER" in shown.text("#panel-found:not([hidden]) li:nth-child(2) [aria-current]")


@pytest.mark.parametrize("text", ['"KEY": "CAFÉ"', r'"value": "dark\\blue"'])
def test_search_finds_a_line_of_a_record_as_it_is_shown_also_in_a_datagram(shown, text):
    type_and_enter(shown, text)
    assert "took Datagrams" in shown.text("#panel-found li")
    assert text.lower() in shown.text("#panel-record").lower()


@pytest.mark.parametrize("start", ['"a' * 40, "中" * 60], ids=["quotes", "caseless"])
def test_search_tells_long_values_apart_that_differ_only_at_the_end(chrome, tmp_path, start):
    recorder = Recorder()
    recorder.opened("0001", level="events")
    for end in "xy":
        recorder.event("0001", "message.dropped", datagram=json.dumps(start + end))
    write_page(tmp_path / "run.html", recorder.records, title="", summary="")
    page = opened(chrome, tmp_path / "run.html")
    page.search("text", json.dumps(f"{start}y", ensure_ascii=False)[1:-1])
    assert len(page.describe("found.list")) == 1


def test_matches_of_a_key_show_its_put_and_its_get_with_the_value(shown):
    type_and_enter(shown, "café")
    requests = shown.browser.evaluate("[...document.querySelectorAll('#panel-found b')].map((each) => each.innerText)")
    assert set(requests) == {r"put Café 'dark\blue' → ok", r'get Café → "dark\\blue"'}


def test_records_of_a_key_come_before_the_other_records_that_contain_its_name(shown):
    type_and_enter(shown, "x")
    assert shown.text("#panel-found li:first-child b") == "put x 1 → ok"
    assert '"key": "x"' in shown.text("#panel-record")
    have_key = shown.browser.evaluate("""viewer.describe().found.list
        .map((each) => JSON.stringify(viewer.record(each)).includes('"key":"x"'))""")
    assert (have_key, have_key[-1]) == (sorted(have_key, reverse=True), False)
    assert f"first the {sum(have_key)} of this key" in shown.text("#panel-found p")


@pytest.mark.parametrize("text", ["put x", "PUT x 1 → ok", 'get Café → "dark'])
def test_search_finds_a_request_as_its_results_show_it(shown, text):
    type_and_enter(shown, text.split()[1])
    showing = f"""[...document.querySelectorAll("#panel-found li")]
        .filter((each) => each.querySelector("b")?.innerText.toLowerCase().includes({json.dumps(text.lower())}))
        .map((each) => each.innerText.split(/\\s/)[0])"""
    by_key = shown.browser.evaluate(showing)
    type_and_enter(shown, text)
    assert shown.browser.evaluate(showing) == by_key != []
