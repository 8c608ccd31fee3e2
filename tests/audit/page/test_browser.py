"""The page in a real browser: it opens from disk, and responds to pointer, keys and search."""

from pathlib import Path
from typing import Final

import pytest

from audit.__main__ import main
from audit.page import write_page
from tests.audit.browser import Browser
from tests.audit.page.open_page import Shown, opened
from tests.audit.page.runs import CLIENT, FLIGHT_S, Recorder, run_of
from tests.audit.third_party_run import FIRST, SECOND, watched_run
from tests.simulator.play.sessions import new_session, output

pytestmark = pytest.mark.processes

LOST: Final = 1
LARGE_RUN_RECORDS: Final = 100_000
DRAWN_MAX: Final = 7_000
"""Maximum arrows and marks per frame: the limits in the page's script, plus a margin."""


@pytest.fixture(scope="module")
def small_page(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("small") / "run.html"
    write_page(out, run_of(pause_s=0.02), title="A small run", summary="two leaders\n<b>no markup</b>")
    return out


@pytest.fixture(scope="module")
def large_page(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("large") / "run.html"
    write_page(out, run_of(records=LARGE_RUN_RECORDS), title="A large run", summary="")
    return out


@pytest.fixture
def small(chrome: Browser, small_page: Path) -> Shown:
    return opened(chrome, small_page)


@pytest.fixture
def large(chrome: Browser, large_page: Path) -> Shown:
    return opened(chrome, large_page)


@pytest.fixture(scope="module")
def watched_page(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The page of a run of third-party replicas."""
    directory = tmp_path_factory.mktemp("watched")
    watched_run(directory)
    assert main(["page", str(directory), "-o", str(directory / "run.html")]) == 0
    return directory / "run.html"


@pytest.fixture
def watched(chrome: Browser, watched_page: Path) -> Shown:
    return opened(chrome, watched_page)


def test_html_report_opens_from_disk_without_errors_or_network_requests(small: Shown, small_page: Path) -> None:
    assert small.describe("lanes") == ["0001", "0002", "0003", "0004", "0005"]
    assert small.number("drawn.messages") == small.number("messages") > 100
    assert small.browser.errors == []
    assert small.browser.requested == [small_page.as_uri()]


def test_html_report_shows_the_summary_as_plain_text(small: Shown) -> None:
    assert small.text("#panel-summary pre") == "two leaders\n<b>no markup</b>"


def test_hovering_over_an_arrow_shows_its_record_in_the_html_report(small: Shown) -> None:
    small.show(0.0, 0.02)
    small.browser.move(*small.place("message", 0))
    assert small.describe("hover") == {"type": "message", "id": 0}
    tip = small.text("#tip")
    assert "append 1" in tip
    assert '"prev_log_index": 0' in tip
    small.browser.move(5.0, 5.0)
    assert small.browser.evaluate("document.getElementById('tip').hidden") is True


def test_click_pins_a_record_and_escape_unpins_it_in_the_html_report(small: Shown) -> None:
    small.show(0.0, 0.02)
    small.browser.click(*small.place("message", 0))
    assert small.describe("pinned") == {"type": "message", "id": 0}
    assert small.text("#panel-record").count('"MID"') == 2, "the sending and the receipt, whole"
    small.browser.press("Escape")
    assert small.describe("pinned") is None


def test_j_and_k_step_through_records_in_causal_order_in_the_html_report(small: Shown) -> None:
    small.browser.press("j")
    small.browser.press("j")
    assert small.describe("pinned") == {"type": "record", "id": 1}
    small.browser.press("k")
    assert small.describe("pinned") == {"type": "record", "id": 0}


def test_html_report_navigates_from_a_receipt_to_its_send(small: Shown) -> None:
    small.show(0.0, 0.02)
    small.browser.click(*small.place("message", 0))
    small.press_button(".ways button:nth-child(2)")
    receipt = small.browser.evaluate(
        "[...Array(99).keys()].find((i) => window.viewer.record(i).node === '0002'"
        " && window.viewer.record(i).type === 'Datagrams')"
    )
    small.search("text", "xyzzy")
    small.browser.evaluate("document.getElementById('canvas').focus()")
    small.browser.press("Escape")
    for _ in range(int(str(receipt)) + 1):
        small.browser.press("j")
    assert small.describe("pinned.id") == receipt
    small.browser.press("c")
    assert small.browser.evaluate("window.viewer.record(window.viewer.describe().pinned.id).value.type") == "append"


def test_html_report_search_by_message_id_finds_exactly_the_records_of_that_request(small: Shown) -> None:
    mid = f"{CLIENT}-000003"
    small.search("mid", mid)
    found = small.describe("found.list")
    assert isinstance(found, list)
    records = [str(small.browser.evaluate(f"JSON.stringify(window.viewer.record({each}))")) for each in found]
    assert sum(mid in record for record in records) > 10
    assert all(mid in record or '"match_index":3' in record or '"last":3' in record for record in records)
    assert small.describe("found.requests") == 1
    assert "request.answered" in small.text("#panel-found")


def test_html_report_search_by_message_id_ignores_case(chrome: Browser, tmp_path: Path) -> None:
    page = tmp_path / "run.html"
    output(new_session(), *["get a"] * 6, f"page {page}")
    shown = opened(chrome, page)
    shown.search("mid", "001a-000005")
    assert shown.number("found.requests") > 0
    assert '"MID": "001A-000005"' in shown.text("#panel-record")


def test_html_report_search_finds_the_commit_by_index_and_the_election_by_term(small: Shown) -> None:
    small.search("index", "5")
    assert "entry.committed" in small.text("#panel-found")
    small.search("term", "2")
    assert "0002" in small.text("#panel-found")
    assert "role.changed" in small.text("#panel-found")


def test_html_report_search_finds_an_index_of_a_restored_cluster(chrome: Browser, tmp_path: Path) -> None:
    recorder, index = Recorder(), 12_345_678_901
    recorder.opened("0001")
    recorder.event("0001", "entry.committed", term=1, first=index, last=index)
    write_page(tmp_path / "run.html", recorder.records, title="A restored cluster", summary="")
    shown = opened(chrome, tmp_path / "run.html")
    shown.search("index", str(index))
    assert "entry.committed" in shown.text("#panel-found")


def test_html_report_search_finds_the_term_of_a_node_that_has_restarted_often(chrome: Browser, tmp_path: Path) -> None:
    recorder, term = Recorder(), 12_345_678_901
    recorder.opened("0001")
    recorder.event("0001", "term.advanced", term=term, previous=term - 5000)
    write_page(tmp_path / "run.html", recorder.records, title="Many restarts", summary="")
    shown = opened(chrome, tmp_path / "run.html")
    shown.search("term", str(term))
    assert "term.advanced" in shown.text("#panel-found")


def test_html_report_search_without_a_match_finds_nothing(small: Shown) -> None:
    small.search("text", "no such thing")
    assert small.describe("found.list") == []


def test_html_report_filter_hides_a_message_type_and_shows_it_again(small: Shown) -> None:
    everything = small.number("drawn.messages")
    box = "#filters [data-filter=messages] [data-value=append]"
    small.press_button(box)
    assert 0 < small.number("drawn.messages") < everything
    small.press_button(box)
    assert small.number("drawn.messages") == everything


def test_html_report_filter_shows_how_many_messages_it_hides(small: Shown) -> None:
    hidden = small.text("#filters [data-filter=messages] label:has([data-value=append]) .count")
    everything = small.number("drawn.messages")
    small.press_button("#filters [data-filter=messages] [data-value=append]")
    assert small.number("drawn.messages") == everything - int(hidden)


def test_html_report_draws_a_lost_message_with_a_cross(small: Shown) -> None:
    lost = small.browser.evaluate(f"window.viewer.messages({LOST})")
    assert isinstance(lost, list)
    assert small.number("drawn.crosses") == len(lost) > 0
    small.browser.evaluate(f"document.querySelector('#filters [data-filter=fates] [data-value=\"{LOST}\"]').click()")
    small.browser.settle()
    assert small.number("drawn.crosses") == 0


def test_html_report_draws_no_loss_mark_for_a_message_to_a_replica_whose_audit_trail_has_ended(
    chrome: Browser, tmp_path: Path
) -> None:
    recorder = Recorder()
    for node in ("0001", "0002"):
        recorder.opened(node)
    recorder.send("0001", "consensus", 1, "append", "0002", term=1)
    recorder.now += FLIGHT_S
    recorder.event("0001", "node.stopped", actor="node")
    write_page(tmp_path / "run.html", recorder.records, title="", summary="")
    shown = opened(chrome, tmp_path / "run.html")
    assert shown.number("drawn.messages") == 1
    assert shown.number("drawn.crosses") == 0


def test_replica_lane_expands_to_its_actors_and_collapses_again_in_the_html_report(small: Shown) -> None:
    assert small.number("drawn.inner") == 0
    small.browser.press("1")
    assert small.describe("open") == ["0001"]
    assert small.number("drawn.inner") > 50
    assert "log_store" in small.text("#names")
    small.browser.press("1")
    assert small.number("drawn.inner") == 0


def test_html_report_zooms_at_the_pointer_with_the_wheel_and_pans_by_dragging(small: Shown) -> None:
    before = small.describe("view")
    small.browser.mouse("mouseWheel", 600, 400, deltaX=0, deltaY=-240)
    small.browser.settle()
    closer = small.describe("view")
    assert isinstance(before, list)
    assert isinstance(closer, list)
    assert closer[1] - closer[0] == pytest.approx((before[1] - before[0]) / 2)
    small.browser.mouse("mousePressed", 600, 400, button="left", clickCount=1)
    small.browser.mouse("mouseMoved", 700, 400, button="left")
    small.browser.mouse("mouseReleased", 700, 400, button="left", clickCount=1)
    small.browser.settle()
    moved = small.describe("view")
    assert isinstance(moved, list)
    assert moved[0] < closer[0]
    assert moved[1] - moved[0] == pytest.approx(closer[1] - closer[0])


def test_html_report_of_an_audit_trail_without_messages_shows_roles_and_says_what_is_missing(
    chrome: Browser, tmp_path: Path
) -> None:
    recorder = Recorder()
    recorder.opened("0001", level="events")
    recorder.event("0001", "role.changed", role="leader", previous="follower", term=1, reason="elected")
    recorder.now += 1.0
    recorder.event("0001", "entry.committed", first=1, last=1)
    write_page(tmp_path / "run.html", recorder.records, title="", summary="")
    shown = opened(chrome, tmp_path / "run.html")
    assert shown.number("drawn.bands") == 2
    assert shown.number("drawn.events") == 3
    assert "Messages were not recorded" in shown.text("#notice")


def test_html_report_of_a_run_without_records_opens(chrome: Browser, tmp_path: Path) -> None:
    write_page(tmp_path / "run.html", [], title="Nothing", summary="")
    assert opened(chrome, tmp_path / "run.html").number("records") == 0
    assert chrome.errors == []


def test_html_report_shows_hostile_text_of_a_record_and_never_runs_it(chrome: Browser, tmp_path: Path) -> None:
    hostile = "</script><script>window.broken = 1</script>\u2028'\"`${1}<!--\N{GRINNING FACE}\N{RIGHT-TO-LEFT OVERRIDE}"
    recorder = Recorder()
    recorder.opened("0001")
    recorder.event("0001", "datagram.rejected", actor="socket_reader", head=hostile)
    write_page(tmp_path / "run.html", recorder.records, title=hostile, summary=hostile)
    shown = opened(chrome, tmp_path / "run.html")
    shown.browser.press("j")
    shown.browser.press("j")
    assert shown.browser.evaluate("window.viewer.record(1).head") == hostile.encode("utf-16", "surrogatepass").decode(
        "utf-16"
    )
    assert "window.broken = 1" in shown.text("#panel-record")
    assert shown.browser.evaluate("window.broken") is None
    assert chrome.errors == []


def test_html_report_of_a_hundred_thousand_records_draws_a_bounded_number_per_frame(large: Shown) -> None:
    assert large.number("records") >= LARGE_RUN_RECORDS
    assert large.number("drawn.messagesInView") > DRAWN_MAX
    assert drawn(large) < DRAWN_MAX
    for _ in range(6):
        large.browser.press("+")
        large.browser.press("ArrowRight")
        assert 0 < drawn(large) < DRAWN_MAX
    assert large.browser.errors == []


def test_html_report_draws_only_the_messages_in_view_after_panning(large: Shown) -> None:
    large.show(2.0, 2.05)
    before = large.number("frames")
    large.browser.press("ArrowRight")
    assert large.number("frames") > before
    assert large.number("drawn.messages") == large.number("drawn.messagesInView")
    assert 0 < large.number("drawn.messages") < 200


def test_html_report_search_finds_one_request_in_a_hundred_thousand_records(large: Shown) -> None:
    large.search("mid", f"{CLIENT}-000042")
    found = large.describe("found.list")
    assert isinstance(found, list)
    assert 10 < len(found) < 60


def drawn(shown: Shown) -> int:
    return sum(shown.number(f"drawn.{part}") for part in ("messages", "events", "requests", "inner"))


def test_html_report_finds_a_duplicate_reply_of_a_third_party_replica_by_its_message_id(watched: Shown) -> None:
    assert f"{SECOND}: duplicate" in watched.text("#panel-summary pre")
    watched.search("mid", SECOND)
    watched.press_button("#panel-found li:last-child button")
    assert '"verdict": "duplicate"' in watched.text("#panel-record")
    assert watched.browser.errors == []


def test_html_report_follows_a_redirected_request_from_attempt_to_attempt(watched: Shown) -> None:
    watched.search("mid", FIRST)
    assert watched.number("found.requests") == 2
    watched.browser.click(*watched.place("request", 0))
    assert watched.text("#panel-record h3").startswith(f"put {FIRST} at 0001: redirect")
    watched.press_button("#panel-record .attempt:not(:disabled)")
    assert watched.text("#panel-record h3").startswith(f"put {SECOND} at 0000: duplicate")


def test_html_report_draws_a_lost_message_of_a_third_party_replica_with_a_cross_and_its_reason(watched: Shown) -> None:
    watched.press_button("#zoom-all")
    assert watched.number("drawn.crosses") == 1
    (lost,) = list(watched.browser.evaluate("window.viewer.messages(1)"))  # type: ignore[call-overload]
    watched.show(1.0015, 1.0025)
    watched.browser.click(*watched.place("message", lost))
    assert "lost: cut off" in watched.text("#panel-record")


def test_html_report_shows_replica_output_at_its_time_as_plain_text(watched: Shown) -> None:
    watched.search("text", "not I")
    found = watched.text("#panel-found li")
    assert found.startswith("1.0000000001prints not I: <script>")
    watched.press_button("#panel-found li button")
    assert "\\\\x1b[2J" in watched.text("#panel-record pre")
    assert watched.browser.evaluate("document.querySelectorAll('script').length") == 4
    assert watched.browser.errors == []


def test_html_report_time_axis_of_a_simulator_run_starts_at_the_first_request(watched: Shown) -> None:
    watched.press_button("#zoom-all")
    view = watched.describe("view")
    assert isinstance(view, list)
    assert view[0] < -2.0 < 5.0 < view[1]
