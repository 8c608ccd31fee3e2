"""The console's pages of stored data in Chromium, served by one real node."""

import re
import shlex
from datetime import UTC, datetime

import pytest
import redis

import typed_raft
from tests.audit.browser import chromium
from tests.documents import DOCS
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.harness.scraping import Scrape
from tests.server.console.shop import store_shop
from tests.server.monitoring.conftest import metrics_of
from tests.typed_raft.objects.agenda import Agenda

pytestmark = pytest.mark.processes

HEALTHY = "1 of 1 voter healthy"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    chromium()
    port, metrics = free_ports(2)
    options = ("--metrics", f"127.0.0.1:{metrics}", "--objects", Agenda.__module__, "--script-time-limit", "30s")
    with Nodes(tmp_path_factory.mktemp("console"), [Endpoint(port=port, options=options)]) as nodes:
        yield nodes.all[0]


@pytest.fixture
def store(node):
    with node.endpoint.connect(retries=True) as client:
        client.flushall()
        yield client


@pytest.fixture
def visit(node, page):
    def open_place(place: str) -> None:
        page.open(node, f"#{place}", verdict=HEALTHY)
        page.until("document.querySelector('.results[aria-busy=false]')")

    return open_place


def add_lock(store) -> None:
    store.zadd("new:queue", {"a" * 32: 1})
    store.mset({"new:owner": "1 host", f"new:lease:{'a' * 32}": 1})


@pytest.mark.parametrize(
    ("place", "add"),
    [
        ("keys", lambda store: store.set("new", 1)),
        ("locks", add_lock),
        ("streams", lambda store: store.xadd("new", {"a": 1})),
        ("objects", lambda store: store.hset("object:Shop:new", "a", 1)),
        ("entries?key=object:Shop:main/stock", lambda store: store.hset("object:Shop:main/stock", "new", 1)),
    ],
)
def test_repeated_search_reads_again(page, store, visit, place, add) -> None:
    visit(place)
    page.search("ne")
    assert page.texts(".results td") == []
    add(store)
    page.search("ne")
    assert page.text(".results td") == "new"


def test_click_on_the_open_tab_reads_again(page, store, visit) -> None:
    visit("keys")
    store.set("new", "its value")
    page.click("#tabs [aria-current]")
    page.shows("its value", ".results")


@pytest.mark.parametrize("place", ["value?key=set", "object?key=object:Shop:main", "entries?key=object:Shop:main/map"])
@pytest.mark.parametrize("letters", [1500, 150_000])
def test_long_member_shows_its_size_and_can_be_read_whole(page, store, visit, place, letters) -> None:
    member = f'"{"é" * letters} the end"'
    store.sadd("set", member)
    for key in "object:Shop:main", "object:Shop:main/map":
        store.hset(key, "field", member)
    store.hset("object:Shop:main", "$schema", '{"fields": {"field": {"slot": "field", "form": "plain"}}}')
    visit(place)
    assert page.text(".more span").endswith(f" of {len(member.encode()):,} bytes")
    while page.text(".more button"):
        before = page.text(".more span")
        page.click(".more button")
        page.until(f"document.querySelector('.more span').innerText !== {before!r}")
    assert page.text("td:last-child .stored") == member
    assert page.chrome.errors == []


def test_a_byte_and_the_text_of_its_escape_look_different_and_each_is_found_as_shown(page, store, visit) -> None:
    values = {r"k\xff:": "byte", r"k\\xff:": "text"}
    store.mset({b"k\xff:": "byte", rb"k\xff:": "text"})
    store.hset("object:Shop:main/map", mapping={b"k\xff:": '"byte"', rb"k\xff:": '"text"'})
    visit("keys?prefix=k")
    assert set(page.texts("td.title")) == set(values)
    for place in "entries?key=object:Shop:main/map", "keys":
        visit(place)
        for name, value in values.items():
            page.search(name)
            assert [each.strip('"') for each in page.texts("td:is(:first-child, :last-child)")] == [name, value]
    page.search("k")
    page.click(".prefixes a")
    page.shows("1 key", ".controls")
    assert page.evaluate("document.querySelector('input').value") == page.text("td.title")


def test_ttl_has_two_units_and_the_page_of_the_value_has_the_exact_time(page, store, visit) -> None:
    store.set("lease", 1, ex=round(2.98 * 86_400))
    page.chrome.call("Emulation.setTimezoneOverride", timezoneId="UTC")
    visit("keys")
    assert page.text("td[data-label=TTL]") == "2 d 23 h"
    visit("value?key=lease")
    exactly = datetime.fromtimestamp(store.pexpiretime("lease") // 1000, UTC)
    assert f"expires in 2 d 23 h, at {exactly:%Y-%m-%d %H:%M:%S}" in page.text(".controls")


def test_object_is_found_by_the_name_or_the_class_that_is_shown(page, store, visit) -> None:
    store_shop(store, "main street", orders=1)
    store.hset("object:Bank:domain", "a", 1)
    visit("objects")
    for typed in "main street", "mai", "Shop", "Shop main s", "Shop:main":
        page.search(typed)
        assert page.texts("td.title") == ["main street"], typed
    page.search("stock")
    assert page.text(".results") == "No objects with this prefix."


def test_slow_method_is_shown_once_and_without_the_mark_of_its_version(node, page, store, visit) -> None:
    with typed_raft.connect(node.name) as objects:
        agenda = Agenda.open(objects, "main")
        agenda.misbehave(0)  # the first call states its whole version
        store.slowlog_reset()
        agenda.misbehave(0.15)
    visit("slow")
    (row,) = (each for each in page.texts("tbody tr") if "misbehave" in each)
    assert 'Agenda.misbehave object:Agenda:main {"seconds":0.15}' in row
    assert re.search(r"method: [\d.]+ m?s.*127\.0\.0\.1:", row, re.DOTALL)
    assert ["OCALL", "object:Agenda:main", "misbehave", '{"seconds":0.15}'] in [
        each[3] for each in store.execute_command("SLOWLOG", "GET")
    ]


def test_reads_of_the_console_are_not_traffic(node, page, store, visit) -> None:
    store.mset({f"key:{number}": number for number in range(40)})
    before = Scrape.of(metrics_of(node))
    for place in "keys", "value?key=key:1", "slow":
        visit(place)
    store.get("key:1")
    added = Scrape.of(metrics_of(node)).since(before)
    assert (added["clients_requests_total"], added["clients_request_duration_seconds_count"]) == (1, 1)


def create_viewer_of_the_manual(store) -> None:
    (command,) = re.findall(
        r"^redis-cli -p 7001 (acl setuser viewer .*)", (DOCS / "console.md").read_text(), re.MULTILINE
    )
    store.execute_command(*shlex.split(command))


def test_viewer_of_the_manual_opens_database_1_and_is_told_that_keys_may_be_hidden(node, page, store) -> None:
    """From this test on, the browser has a login."""
    create_viewer_of_the_manual(store)
    store.mset({"app:one": "in database 1", "other": "hidden"})
    store.move("app:one", 1)
    page.open(node, "login#keys", login="viewer:secret@", verdict=HEALTHY)
    page.shows("No keys in this database, or none that you may read.", ".results")
    page.evaluate("db.value = 1; db.dispatchEvent(new Event('change'))")
    page.shows("in database 1", ".results")


def test_changed_password_shows_login_required_and_only_a_click_opens_the_dialog(node, page, store) -> None:
    create_viewer_of_the_manual(store)
    store.set("app:one", "its value")
    store.execute_command("ACL", "SETUSER", "default", "resetpass", ">admin")
    page.open(node, "login#keys", login="viewer:secret@", verdict=HEALTHY)
    page.open(node, "#keys", verdict=HEALTHY)
    chrome = page.chrome
    with redis.Redis(port=node.endpoint.port, password="admin") as admin:
        chrome.intercept_login_dialogs()
        try:
            admin.execute_command("ACL", "SETUSER", "viewer", "resetpass", ">changed")
            page.shows("Login required", "h1")
            page.click("#search")
            page.shows("Login required", ".results")
            assert chrome.login_dialogs == []
            page.click("#verdict a")
            until(lambda: chrome.call("Page.bringToFront") or chrome.login_dialogs, "no dialog")
            assert [url for url in chrome.requested if "/login" in url], (
                "the dialog belongs to a navigation, which has no timeout"
            )
            chrome.log_in("viewer", "changed")
            page.shows("its value", ".results")
            assert chrome.login_dialogs == []
        finally:
            chrome.call("Fetch.disable")
            admin.execute_command("ACL", "SETUSER", "default", "nopass")
