"""The page of a run of a user's machine, in a window of 800 by 600."""

import pytest

from audit.__main__ import main
from tests.audit.machine_run import CRASH_LINE
from tests.audit.page.open_page import CUT_OFF, opened

pytestmark = pytest.mark.processes

REFUSAL = "refused `Acquire door=Tür owner=Bob`: Zoë has it"


@pytest.fixture(scope="module")
def page(chrome, doors, tmp_path_factory):
    chrome.call("Emulation.setDeviceMetricsOverride", width=800, height=600, deviceScaleFactor=1, mobile=False)
    path = tmp_path_factory.mktemp("page") / "run.html"
    assert main(["page", doors.trail, "-o", str(path)]) == 0
    return path


@pytest.fixture
def shown(chrome, page):
    yield opened(chrome, page)
    assert chrome.errors == []


def texts(shown, selector):
    return shown.browser.evaluate(f"[...document.querySelectorAll({selector!r})].map((each) => each.textContent)")


def found_place(shown, condition):
    return shown.browser.evaluate(f"viewer.describe().found.list.map(viewer.record).findIndex((each) => {condition})")


def test_events_list_each_request_with_its_outcome_and_open_at_the_crash(shown):
    events = [each.split(maxsplit=1)[1] for each in texts(shown, "#panel-events li span")]
    assert {
        "received `Acquire door=Tür owner=Zoë` from a client",
        'answered `Acquire door=Tür owner=Zoë` with "Zoë"',
        REFUSAL,
        'answered `Holder door=Tür` with "Zoë"',
    } <= set(events)
    assert f"`Release door=Gate` crashed at türen.py:{CRASH_LINE}: KeyError('Gate')" in shown.text("#step-caption")


def test_search_lists_the_request_and_the_reply_of_a_machine(shown):
    shown.search("text", "owner=bob")
    assert set(texts(shown, "#panel-found b")) == {"Acquire door=Tür owner=Bob → refused: Zoë has it"}
    for record in "each.type === 'Datagrams'", "each.value?.type === 'ok'":
        assert texts(shown, f"#found-{found_place(shown, record)} b")


def test_refusal_is_captioned_as_one_on_its_bar_its_reply_and_its_event(shown):
    shown.search("text", "Zoë has it")
    for record in "each.value?.type === 'ok'", "each.event === 'request.answered'":
        shown.press_button(f"#found-{found_place(shown, record)}")
        assert REFUSAL in shown.text("#step-caption")
    shown.search("mid", shown.browser.evaluate("viewer.record(viewer.describe().pinned.id).mid"))
    shown.browser.click(*shown.place("request", 1))
    assert shown.text("#step-caption").endswith(": refused")
    assert "Acquire door=Tür owner=Bob → refused: Zoë has it" in shown.text("#panel-record")


def test_search_by_the_first_mid_labels_the_retry_that_succeeded(shown):
    shown.search("text", "Holder door=Tür → a redirect")
    first = shown.browser.evaluate("""viewer.describe().found.list.map(viewer.record)
        .find((each) => each.value?.type === "redirect").value.MID""")
    shown.search("mid", first)
    assert set(texts(shown, "#panel-found b")) == {"Holder door=Tür → a redirect", 'Holder door=Tür → "Zoë"'}


def test_all_lanes_and_all_logs_are_in_view_at_each_event(shown):
    hidden = """[...document.querySelectorAll("#names .lane, .log, #logs-toggle")].filter((each) => {
      const [own, box] = [each, each.closest("#names, #logs, #stage")].map((it) => it.getBoundingClientRect());
      const bottom = Math.min(box.bottom, innerHeight);
      return !own.height || own.top < box.top || own.bottom > bottom || own.right > box.right;
    }).map((each) => each.textContent)"""
    assert (len(texts(shown, "#names .lane")), len(texts(shown, "[data-log]"))) == (6, 5)
    for place in range(len(texts(shown, "#panel-events li"))):
        shown.press_button(f"#event-{place}")
        assert shown.browser.evaluate(hidden) == []
        assert shown.browser.evaluate(CUT_OFF) == []
