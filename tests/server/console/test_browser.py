"""The console in Chromium, served by the first of three real nodes."""

import json
import signal
from contextlib import ExitStack, closing, suppress
from dataclasses import replace

import pytest

from protocol.net.address import HostPort
from tests.audit.browser import chromium
from tests.harness.nodes import Nodes, endpoints_with_metrics, until
from tests.harness.scraping import http_get
from tests.server.console.shop import store_shop
from tests.server.monitoring.conftest import fill_disk, metrics_of, name_of, on_small_disk
from typed_raft.admin.node_client import Access, NodeClient, UnconfirmedError

pytestmark = pytest.mark.processes

POLLS_MAX = 4
"""Maximum number of polls that may miss a fault. They are a second apart, or more on a slow machine."""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """Three nodes. The third has a small disk, if one can be mounted; it would lose its data in a restart."""
    chromium()
    directory, endpoints = tmp_path_factory.mktemp("console"), endpoints_with_metrics()
    endpoints = [replace(each, options=(*each.options, "--leader-priority", "3")) for each in endpoints]  # all equal
    with suppress(pytest.skip.Exception):
        endpoints[2] = replace(endpoints[2], inside=on_small_disk(directory / "node3"))
    with Nodes(directory, endpoints) as nodes:
        nodes.elections.end()
        yield nodes


def test_web_console_of_a_new_cluster_says_that_it_waits_and_shows_the_cluster_once_it_has_formed(
    page, tmp_path
) -> None:
    nodes = Nodes(tmp_path, endpoints_with_metrics())
    with ExitStack() as stack:
        for node in nodes.all:
            stack.callback(node.close)
        first, *others = nodes.all
        first.start()
        until(lambda: "Waiting for" in first.output, "the node does not wait")
        page.open(first, verdict="This node belongs to no cluster yet; its log says what it waits for.")
        assert http_get(metrics_of(first), "/")[0] == 503
        for node in others:
            node.start()
        page.shows("3 of 3 voters healthy", "#verdict")


def row_of(node) -> str:
    return f"#members tbody tr:nth-child({int(name_of(node))})"


def test_web_console_shows_a_frozen_node(nodes, page) -> None:
    viewer, frozen, _ = nodes.all
    page.open(viewer)
    assert page.text("h1") == "Available · can lose 1 more node"
    row = row_of(frozen)
    assert "priority 3" in page.text(row)
    frozen.signal(signal.SIGSTOP)
    try:
        assert page.shows("Unreachable", row) <= POLLS_MAX
        page.shows("Available · cannot lose another node", "h1")
        assert "frozen" in page.text("#verdict")
    finally:
        frozen.signal(signal.SIGCONT)
    assert page.chrome.errors == []


def test_web_console_says_in_its_headline_that_writes_were_lost(nodes, page) -> None:
    viewer = nodes.all[0]
    page.open(viewer)
    page.evaluate(
        """window.plainFetch = ((plain) => async (url, options) => {
            const reply = await plain(url, options);
            if (!String(url).endsWith("overview")) return reply;
            return new Response((await reply.text()).replaceAll('"is_diverged":false', '"is_diverged":true'), reply);
        })(window.plainFetch); 0"""
    )
    page.shows("Available · but committed writes were lost", "h1")


def test_web_console_shows_a_full_disk(nodes, page) -> None:
    viewer, _, small = nodes.all
    if not small.endpoint.inside:
        pytest.skip("needs mount namespaces")
    page.open(viewer)
    row = row_of(small)
    filler = fill_disk(small, write_through=viewer)
    try:
        assert page.shows("Disk full", row) <= POLLS_MAX
        page.shows("Available · cannot lose another node", "h1")
    finally:
        filler.unlink()


def test_web_console_shows_a_killed_leader_and_explains_the_election(nodes, page) -> None:
    viewer, leader, _ = nodes.all
    page.open(viewer)
    name, row = name_of(leader), row_of(leader)
    nodes.transfer(leader)
    page.shows("Leader", row)
    leader.kill()
    try:
        assert page.shows("Unreachable", row) <= POLLS_MAX
        assert "unknown" in page.text(row), "its lag"
        page.shows(f"Cause: the connections from leader {name} closed", "#events")
        assert page.evaluate("document.querySelectorAll('#plots .marker').length") > 0
    finally:
        leader.start()
    assert page.chrome.errors == []


def test_web_console_says_when_its_node_stops_responding_and_links_to_the_same_page_of_the_others(nodes, page) -> None:
    viewer, *others = nodes.all
    page.open(viewer)
    viewer.signal(signal.SIGSTOP)
    try:
        page.shows("Unknown", "h1")
        assert "The figures are from" in page.text("#verdict")
        links = page.evaluate("[...document.querySelectorAll('#verdict a')].map((each) => each.href)")
        assert sorted(links) == sorted(f"http://{metrics_of(node)}/" for node in others)
        page.evaluate("location.hash = 'keys?prefix=żółw'; new Promise((done) => { onhashchange = () => done() })")
        links = page.evaluate("[...document.querySelectorAll('#verdict a')].map((each) => decodeURI(each.href))")
        assert sorted(links) == sorted(f"http://{metrics_of(node)}/#keys?prefix=żółw" for node in others)
    finally:
        viewer.signal(signal.SIGCONT)
    page.shows("Available", "h1")
    changes = json.loads(http_get(metrics_of(viewer), "/api/timeline")[1])["changes"]
    assert {name_of(viewer): "paused"} in [each["states"] for each in changes], "its pause is no outage of the others"


def test_web_console_marks_a_dead_node_among_its_links_and_recovers_after_a_start_without_a_majority(
    nodes, page
) -> None:
    viewer, dead, third = nodes.all
    with viewer.endpoint.connect(retries=True) as client:
        client.set("kept", "stored before")
    page.open(viewer)
    names, row = [name_of(node) for node in (dead, third)], row_of(dead)
    try:
        dead.kill()
        page.shows("Unreachable", row)
        viewer.kill()
        page.shows("Unknown", "h1")
        assert page.texts("#verdict a") == sorted([f"node {names[0]} (was unreachable)", f"node {names[1]}"])
        third.signal(signal.SIGSTOP)  # a restart would empty its small disk
        viewer.start()
        page.shows("cannot confirm the current users: ", "#verdict")
        page.open(viewer, "#keys?prefix=kept", verdict="cannot confirm the current users: ")
        page.shows("Cannot read the data", ".results")
        with (
            pytest.raises(UnconfirmedError) as as_in_status,
            closing(NodeClient(HostPort.parse(viewer.name), Access())) as admin,
        ):
            admin.ask("ACL", "CAT")
        assert all(name in as_in_status.value.missing for name in names)
        page.shows(as_in_status.value.missing, "#verdict")
    finally:
        third.signal(signal.SIGCONT)
        dead.start()
    page.shows("3 of 3 voters healthy", "#verdict")
    page.shows("stored before", ".results")


def test_web_console_without_a_majority_shows_no_rate_and_no_data_and_reads_again_after_it(nodes, page) -> None:
    viewer, *others = nodes.all
    with viewer.endpoint.connect(retries=True) as client:
        client.set("outage", "outlasted")
    page.open(viewer)
    page.shows("The failure tolerance is 1.", "#verdict")
    for node in others:
        node.signal(signal.SIGSTOP)
    try:
        page.shows("Unavailable", "h1")
        tiles = page.evaluate("[...document.querySelectorAll('.figures dd')].map((each) => each.textContent)")
        assert tiles[:2] == ["\N{EN DASH}unavailable"] * 2
        assert page.chrome.errors == []
        page.click("[href='#slow']")
        page.shows("No slow log can be read.", ".results")
        assert "empty" not in page.text(".results")
        page.click("[href='#keys']")
        page.shows("Keys", "h2")
        page.shows("Cannot read the data", ".results")
    finally:
        for node in others:
            node.signal(signal.SIGCONT)
    page.shows("3 of 3 voters healthy", "#verdict")
    page.shows("outlasted", ".results")


def test_web_console_shows_markup_in_keys_and_values_as_text_reachable_by_keyboard(nodes, page) -> None:
    key, value = "<script>alert(1)</script>%41#?&+", '"><img src=x onerror=alert(1)>'
    with nodes.all[0].endpoint.connect(retries=True) as client:
        client.set(key, value)
    page.open(nodes.all[0])
    page.tab_to("[href='#keys']")
    page.chrome.press("Enter")
    page.shows(key, ".results")
    page.tab_to("#prefix")
    page.chrome.call("Input.insertText", text=key[:-1])
    page.chrome.press("Enter")
    page.shows("1 key", ".controls")
    page.tab_to(".results td a")
    page.chrome.press("Enter")
    page.shows(value, "pre")
    assert page.text("#page h2") == f"Keys / {key}"
    assert page.evaluate("document.querySelectorAll('main script, main img').length") == 0
    assert page.chrome.errors == []
    assert {url.split("/")[2] for url in page.chrome.requested} == {metrics_of(nodes.all[0])}


def test_web_console_leads_from_an_object_to_its_timers_and_to_an_entry_by_its_key(nodes, page) -> None:
    with nodes.all[0].endpoint.connect(retries=True) as client:
        store_shop(client, "main", orders=60)
        page.open(nodes.all[0], "#objects")
        for text in "Failed timers", "KeyError: -1":
            page.shows(text, ".results")
            page.evaluate("document.querySelector('.results td a').click()")
        page.shows("50 of 60 entries, in the order of their keys", ".controls")
        page.tab_to("#entry")
        page.chrome.call("Input.insertText", text="57")
        page.chrome.press("Enter")
        page.shows('"customer": "Customer 57"', ".results")
        assert (page.text("#page h2"), page.chrome.errors) == ("Objects / Shop main / orders", [])
        client.delete(*client.keys("object:*"))


def test_every_web_console_page_fits_a_narrow_window_in_both_themes(nodes, page) -> None:
    with nodes.all[0].endpoint.connect(retries=True) as client:
        client.xadd("wide" * 100, {"wide" * 100: "wide" * 100})
    page.chrome.call("Emulation.setDeviceMetricsOverride", width=360, height=800, deviceScaleFactor=1, mobile=False)
    page.open(nodes.all[0])
    places = {"overview": "Failed requests", "keys": "wide", "streams": "wide", f"value?key={'wide' * 100}": "1 entry"}
    for place, text in (places | {"locks": "No locks", "objects": "No objects", "slow": "Newest first"}).items():
        page.evaluate(f"location.hash = {json.dumps(place)}; new Promise((done) => setTimeout(done))")
        page.shows(text, "#page")
        assert page.evaluate("document.documentElement.scrollWidth <= document.documentElement.clientWidth"), place
    colours = "document.getElementById('theme').click(); getComputedStyle(document.body).backgroundColor"
    assert [page.evaluate(colours) for _ in range(2)] == ["rgb(244, 246, 249)", "rgb(15, 19, 25)"]
    assert page.chrome.errors == []
    page.chrome.call("Emulation.clearDeviceMetricsOverride")


def test_web_console_page_shows_a_restricted_user_only_the_permitted_keys(nodes, page) -> None:
    """This test is the last, because the browser keeps the login."""
    with nodes.all[0].endpoint.connect(retries=True) as client:
        client.mset({"app:own": "own value", "other:key": "other value"})
        client.execute_command("ACL", "SETUSER", "app", "on", ">pw", "+@all", "~app:*")
    page.open(nodes.all[0], "login", login="app:pw@")
    page.evaluate("location.hash = 'keys'")
    page.shows("own value", ".results")
    assert "other" not in page.text(".results")
    assert page.text("#viewer").endswith("· app")
    page.evaluate("location.hash = 'value?key=other:key'")
    page.shows("Not permitted", ".results")
