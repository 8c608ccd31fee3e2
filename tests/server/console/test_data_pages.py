"""The console's pages of stored data in Chromium, served by one real node."""

import json
import re
import shlex
import socket
from contextlib import ExitStack
from datetime import UTC, datetime

import pytest
import redis

import typed_raft
from server.console.keys import STRING_PAGE_BYTES
from server.console.slow_commands import ENTRIES_MAX
from tests.audit.browser import chromium
from tests.documents import DOCS
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.harness.proxy import Proxy
from tests.harness.scraping import Scrape
from tests.server.console.shop import store_shop
from tests.server.monitoring.conftest import metrics_of
from tests.typed_raft.objects.agenda import Agenda

pytestmark = pytest.mark.processes

HEALTHY = "1 of 1 voter healthy"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    chromium()
    port, metrics = free_ports(2)
    options = ("--metrics", f"127.0.0.1:{metrics}", "--objects", Agenda.__module__, "--script-time-limit", "30s")
    with Nodes(tmp_path_factory.mktemp("console"), [Endpoint(port=port, options=options)]) as nodes:
        yield nodes


@pytest.fixture(scope="module")
def node(nodes):
    return nodes.all[0]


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


def test_slow_script_is_listed_with_the_clients_that_waited_for_it_and_a_cut_is_stated(
    node, page, store, visit
) -> None:
    store.config_set("slowlog-log-slower-than", 0)  # so that the script need not take long
    store.slowlog_reset()
    store.eval("return 'the cause'", 0)
    with ExitStack() as stack:
        waiters = [stack.enter_context(socket.create_connection(("127.0.0.1", node.endpoint.port))) for _ in range(120)]
        for each in waiters:
            each.sendall(b"INCR waiter\r\n")
        assert all(each.recv(100).startswith(b":") for each in waiters)
    store.config_set("slowlog-log-slower-than", 100_000)
    visit("slow")
    commands = page.texts("td.rest")
    assert (commands.count("EVAL return 'the cause' 0"), commands.count("INCR waiter")) == (1, 120)
    assert page.texts(".remark") == [], "the entries before the reset are not missing"
    first = store.execute_command("SLOWLOG", "GET", -1)[-1][0]
    store.config_set("slowlog-max-len", 50)
    store.config_set("slowlog-max-len", 128)
    visit("slow")
    oldest = store.execute_command("SLOWLOG", "GET", -1)[-1][0]
    assert page.text(".remark").startswith(f"The list is cut: it lacks {oldest - first} earlier commands of node ")
    assert first > 0
    assert "Raise slowlog-max-len" in page.text(".remark")
    store.config_set("slowlog-max-len", 2 * ENTRIES_MAX)
    store.config_set("slowlog-log-slower-than", 0)
    for _ in range(ENTRIES_MAX):
        store.ping()
    store.config_set("slowlog-log-slower-than", 100_000)
    visit("slow")
    assert f"This page reads only {ENTRIES_MAX}; SLOWLOG GET -1 returns" in page.text(".remark")
    store.config_set("slowlog-max-len", 128)


def test_map_of_deeply_nested_values_is_shown_in_proportion_to_its_size(page, store, visit) -> None:
    deep = "[" + ",".join(["[" * 900 + "]" * 900] * 55) + "]"
    store.hset("object:Shop:main/map", "deep", deep)
    visit("entries?key=object:Shop:main/map")
    page.click(".more button")
    page.until("!document.querySelector('.more button') || document.querySelector('.more').innerText.includes('258,')")
    assert page.text("td:last-child .stored") == deep.replace(",", ", ")


def turn(page, button: str, number: int) -> None:
    page.evaluate(f"[...document.querySelectorAll('button')].find((each) => each.innerText === '{button}').click()")
    page.shows(f"Page {number}", ".controls")


def test_secret_across_the_end_of_a_page_is_masked_on_both_pages(page, store, visit) -> None:
    store.set("long", json.dumps(["x" * (STRING_PAGE_BYTES - 30), {"$secret": "hunter2" * 20}, "rest"]))
    visit("value?key=long")
    assert page.text("pre").endswith('x", {"$secret": "**********')
    turn(page, "Next", 2)
    assert page.text("pre") == '"}, "rest"]'


@pytest.mark.parametrize("place", ["keys", "entries?key=object:Shop:main/stock"])
def test_typing_goes_on_at_the_caret_after_a_search(page, store, visit, place) -> None:
    visit(place)
    page.search("app")
    page.chrome.call("Input.insertText", text=":one")
    assert page.evaluate("document.querySelector('input').value") == "app:one"


@pytest.mark.parametrize("back", ["history.back()", "document.querySelector('h2 a').click()"])
def test_way_back_from_a_value_leads_to_the_same_page_of_the_same_database(page, store, visit, back) -> None:
    store.mset({f"key:{number:03}": number for number in range(160)} | {"a": 1})
    store.swapdb(0, 1)
    visit("keys?db=1&prefix=key")
    for number in 2, 3:
        turn(page, "Next", number)
    page.click(".results td a")
    page.shows("100", "pre")
    assert page.texts(".heading > *") == ["Keys / key:100", "Database 1"]
    page.evaluate(back)
    page.shows("Page 3", ".controls")
    assert page.text("td.title") == "key:100"
    turn(page, "Previous", 2)
    assert (page.text("td.title"), page.chrome.errors) == ("key:050", [])


def test_reads_of_the_console_are_not_traffic(node, page, store, visit) -> None:
    store.mset({f"key:{number}": number for number in range(40)})
    before = Scrape.of(metrics_of(node))
    for place in "keys", "value?key=key:1", "slow":
        visit(place)
    store.get("key:1")
    added = Scrape.of(metrics_of(node)).since(before)
    assert (added["clients_requests_total"], added["clients_request_duration_seconds_count"]) == (1, 1)


def test_checks_of_a_proxy_are_not_traffic_but_the_requests_of_its_clients_are(nodes, node, page, store) -> None:
    checks = []

    def has_checked_again() -> bool:
        checks.append(store.info("commandstats")["cmdstat_session|attach"]["calls"])
        return checks[-1] > checks[0]

    with Proxy(nodes) as proxy:
        before = Scrape.of(metrics_of(node))
        until(has_checked_again, "the proxy does not check the node")
        page.open(node, verdict=HEALTHY)
        page.until("document.querySelector('.figures dd')?.textContent === '0per second'")
        added = Scrape.of(metrics_of(node)).since(before)
        assert added["clients_requests_total"] == added["clients_request_duration_seconds_count"] == len(checks)
        before = Scrape.of(metrics_of(node))
        with proxy.endpoint.connect() as client:
            client.set("key", 1)
        assert Scrape.of(metrics_of(node)).since(before)["clients_requests_total"] > 0


def create_viewer_of_the_manual(store, name: str = "viewer", manual: str = "console.md") -> None:
    (command,) = re.findall(rf"(?im)^redis-cli -p 7001 (acl setuser {name} .*)", (DOCS / manual).read_text())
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


def test_user_without_info_is_told_so_and_can_log_in_as_another(node, page, store) -> None:
    create_viewer_of_the_manual(store)
    create_viewer_of_the_manual(store, "reader", "cluster.md")
    store.execute_command("ACL", "SETUSER", "default", "resetpass", ">admin")
    chrome = page.chrome

    def log_in(user: str, password: str) -> None:
        page.click("#verdict a")
        until(lambda: chrome.call("Page.bringToFront") or chrome.login_dialogs, "no dialog")
        chrome.log_in(user, password)

    with redis.Redis(port=node.endpoint.port, password="admin") as admin:
        try:
            page.open(node, "login", login="viewer:secret@", verdict=HEALTHY)
            page.open(node, verdict=HEALTHY)
            chrome.intercept_login_dialogs()
            admin.execute_command("ACL", "SETUSER", "viewer", "resetpass", ">other")
            page.shows("Login required", "h1")
            log_in("reader", "a long password")
            page.shows("The user reader needs the permission +info", "#verdict")
            assert (page.text("h1 strong"), chrome.login_dialogs) == ("Not permitted", [])
            log_in("viewer", "other")
            page.shows(HEALTHY, "#verdict")
        finally:
            chrome.call("Fetch.disable")
            admin.execute_command("ACL", "SETUSER", "default", "nopass")
