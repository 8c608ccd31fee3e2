"""A smoke test of each web page in Firefox. All other tests of the pages use Chromium."""

import pytest

from tests.firefox import ENTER, firefox
from tests.harness.nodes import Nodes, endpoints_with_metrics
from tests.simulator.play.browser.view import playing
from tests.simulator.play.sessions import new_session, output

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    with firefox(tmp_path_factory.mktemp("firefox")) as started:
        yield started


@pytest.fixture
def browser(running):
    before = len(running.errors)
    yield running
    assert running.errors[before:] == []


def test_console_shows_the_health_and_leads_to_a_value(browser, tmp_path):
    endpoint = endpoints_with_metrics()[0]
    with Nodes(tmp_path, [endpoint]), endpoint.connect(retries=True) as client:
        client.mset({"café": "open", "other": "closed"})
        browser.open(f"http://{endpoint.options[1]}/")
        browser.shows("h1", "Available")
        browser.shows("#plots svg", "Requests per second")
        browser.click("[href='#keys']")
        browser.shows(".controls", "2 keys")
        browser.type("#prefix", f"café{ENTER}")
        browser.shows(".controls", "1 key")
        browser.click(".results td a")
        browser.shows("pre", "open")
        browser.open("about:blank")


def test_page_of_a_run_opens_from_disk_and_goes_to_a_match(browser, tmp_path):
    output(new_session(), "put a 1", "kill leader", "wait", f"page {tmp_path}/run.html")
    browser.open((tmp_path / "run.html").as_uri())
    browser.shows("#step-caption", "Killed")
    assert browser.evaluate("window.viewer.describe().drawn.messages") > 0
    browser.type("#search-for", f"leader of term 2{ENTER}")
    browser.shows("#step-caption", "became LEADER of term 2")


def test_live_view_kills_a_node_and_undoes_that(browser, tmp_path):
    with playing(tmp_path) as play:
        browser.open(play.address)
        browser.shows("#nodes", "LEADER")
        browser.click("[data-node='0001'] .body")
        browser.click("#card [data-key=k]")
        browser.shows("[data-node='0001']", "KILLED")
        browser.click("#undo")
        browser.shows("[data-node='0001']", "FOLLOWER")
        browser.open("about:blank")
