"""The console's data routes on a real node with TLS and users: paging, permissions, and unusual data."""

import base64
import http.client
import json
import ssl
import threading
from collections import Counter
from urllib.parse import urlencode

import pytest

import typed_raft
from server.console import cells, keys
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.server.console.shop import store_shop

pytestmark = pytest.mark.processes

USERS = {
    "monitoring": "+info +ping ~*",
    "app": "+@all ~app:* %W~drop:*",
    "lister": "+info +scan ~*",
    "guest": "+@all ~* nopass",
}
DATA_PATHS = ("keys", "value?key=secret", "locks", "streams", "objects", "slow")


class Console:
    """The console of one node, and a Redis client of its default user. Every user's password is `pw`."""

    def __init__(self, node, port: int) -> None:
        self.node, self.port = node, port
        self.store = node.endpoint.connect(retries=True)

    def get(self, path: str, user: str | None = "default", **headers) -> tuple[int, str]:
        context = ssl.create_default_context(cafile=self.node.endpoint.access["ssl_ca_certs"])
        context.check_hostname = False
        if user is not None:
            headers["Authorization"] = f"Basic {base64.b64encode(f'{user}:pw'.encode()).decode()}"
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=context)
        try:
            connection.request("GET", f"/api/{path}", headers=headers)
            response = connection.getresponse()
            assert response.getheader("Access-Control-Allow-Origin") is None
            return response.status, response.read().decode()
        finally:
            connection.close()

    def pages(self, path: str, user: str = "default", **query) -> list[dict]:
        found, cursor = [], ""
        while cursor is not None:
            status, body = self.get(f"{path}?{urlencode({**query, 'cursor': cursor})}", user)
            assert status == 200, body
            found.append(json.loads(body))
            cursor = found[-1].get("cursor")
        return found

    def rows(self, path: str, user: str = "default", **query) -> list:
        return [row for page in self.pages(path, user, **query) for row in page["rows"]]

    def whole(self, part: dict, path: str) -> str:
        """Return the text of a long cell of the page at `path`."""
        text = part["text"]
        while part["end"] < part["size"]:
            part = json.loads(self.get(f"{path}&cell={part['id']}&start={part['end']}")[1])
            text += part["text"]
        return text

    def names(self, user: str = "default", **query) -> list[str]:
        return [row["key"]["text"] for row in self.rows("keys", user, **query)]


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    directory, (port, metrics) = tmp_path_factory.mktemp("console"), free_ports(2)
    (directory / "password").write_text("pw")
    options = ("--secure", "--password-file", str(directory / "password"), "--metrics", f"127.0.0.1:{metrics}")
    access = {"password": "pw", "ssl": True, "ssl_ca_certs": str(directory / "node1/secure/authority.pem")}
    with Nodes(directory, [Endpoint(port=port, options=options, access=access)]) as nodes:
        console = Console(nodes.all[0], metrics)
        with console.store:
            for name, rules in USERS.items():
                console.store.execute_command("ACL", "SETUSER", name, "on", ">pw", *rules.split())
            yield console


@pytest.fixture
def console(running):
    running.store.flushall()
    running.store.set("secret", "hidden value")
    return running


@pytest.mark.parametrize("path", DATA_PATHS)
def test_web_console_data_needs_a_login_and_the_permission_for_its_commands(console, path) -> None:
    responses = [console.get(path, user) for user in ("default", None, "monitoring")]
    assert [status for status, _ in responses] == [200, 401, 403]
    assert not any("secret" in body or "hidden" in body for _, body in responses[1:])


def test_web_console_shows_a_monitoring_user_the_overview_which_has_no_stored_data(console) -> None:
    for path in ("overview", "timeline"):
        status, body = console.get(path, "monitoring")
        assert (status, "secret" in body) == (200, False)
    (member,) = json.loads(console.get("overview", "monitoring")[1])["health"]["members"]
    assert member["usage"]["certificate_left_s"] > 86_400
    assert member["console_url"] == f"https://127.0.0.1:{console.port}/"


@pytest.mark.parametrize("path", DATA_PATHS)
def test_web_console_gives_no_data_to_a_page_of_another_origin(console, path) -> None:
    assert [console.get(path, **{"Sec-Fetch-Site": site})[0] for site in ("cross-site", "same-site")] == [403, 403]


def test_web_console_gives_data_to_a_user_without_a_password_only_on_loopback(console) -> None:
    assert console.get("keys", "guest")[0] == 200
    assert console.get("keys", "guest", Host="rebound.example")[0] == 403
    assert console.get("keys", "guest", Forwarded="for=192.0.2.1")[0] == 403
    assert console.get("keys", "app", Host="db1.example", Forwarded="for=192.0.2.1")[0] == 200


def test_web_console_api_returns_only_the_permitted_keys_to_a_restricted_user(console) -> None:
    console.store.mset({"app:a": 1, "drop:box": 2, "other:a": 3})
    console.store.xadd("other:stream", {"a": 1})
    (page,) = console.pages("keys", "app")
    assert [row["key"]["text"] for row in page["rows"]] == ["app:a"]
    assert (page["prefixes"], page["total"]) == (["app:"], 1)
    assert console.rows("streams", "app") == []
    assert console.get("value?key=secret", "app") == console.get("value?key=missing", "app")
    assert console.get("value?key=drop:box", "app")[0] == 403


@pytest.mark.parametrize("path", ["keys", "locks", "streams", "objects"])
def test_web_console_does_not_tell_a_restricted_user_whether_hidden_keys_exist(console, path) -> None:
    before = console.pages(path, "app", prefix="h")
    store_shop(console.store, "hidden", orders=1)
    console.store.xadd("hidden:stream", {"a": 1})
    console.store.zadd("hidden:queue", {"a" * 32: 1})
    assert console.pages(path, "app", prefix="h") == before
    assert [console.pages(path, user)[0]["is_restricted"] for user in ("app", "default")] == [True, False]


def test_web_console_shows_no_value_to_a_user_that_may_only_list_keys(console) -> None:
    assert [(row["type"], row["preview"]) for row in console.rows("keys", "lister")] == [(None, None)]
    assert console.get("value?key=secret", "lister")[0] == 403


def test_web_console_shows_slow_command_arguments_only_to_a_user_that_may_read_all_keys(console) -> None:
    console.store.config_set("slowlog-log-slower-than", 0)
    console.store.set("secret", "slow value")
    console.store.config_set("slowlog-log-slower-than", 100_000)
    assert ["SET", "secret", "slow value"] in [row["words"] for row in json.loads(console.get("slow")[1])["rows"]]
    restricted = console.get("slow", "app")[1]
    assert ('["SET"]' in restricted, "secret" in restricted) == (True, False)


@pytest.mark.parametrize("count", [120, keys.SCAN_COUNT_MAX + 200])
def test_web_console_lists_each_key_of_a_prefix_once_across_pages(console, count) -> None:
    console.store.mset({f"{'ab'[number % 10 > 0]}:{number:04}": number for number in range(count)})
    pages = console.pages("keys", prefix="b:")
    names = [row["key"]["text"] for page in pages for row in page["rows"]]
    assert Counter(names) == Counter(f"b:{number:04}" for number in range(count) if number % 10)
    assert len(pages) > 2
    assert (names == sorted(names)) == (count < keys.SCAN_COUNT_MAX)


def test_web_console_matches_a_key_prefix_literally_and_lists_the_selected_database(console) -> None:
    console.store.mset({"a*[\\b": 1, "ab": 2, "é:1": 3})
    console.store.move("ab", 3)
    assert [console.names(prefix=prefix) for prefix in ("a*[\\", "?", "é")] == [[r"a*[\\b"], [], ["é:1"]]
    assert console.names(db=3) == ["ab"]


def test_web_console_escapes_binary_keys_and_control_characters_and_can_open_them(console) -> None:
    console.store.set(b"k\xff\x00\n%41 +&\xe2\x80\xae", b"\x1b[2J\xfe")
    (row,) = console.rows("keys", prefix="k")
    assert (row["key"]["text"], row["preview"]) == ("k\\xff\\x00\\n%41 +&\\xe2\\x80\\xae", "\\x1b[2J\\xfe")
    assert json.loads(console.get(f"value?key={row['key']['id']}")[1])["rows"] == [["\\x1b[2J\\xfe"]]


def test_web_console_pages_a_long_string_at_character_boundaries(console) -> None:
    text = "a" + "€😀" * keys.STRING_PAGE_BYTES
    console.store.set("long", text)
    assert "".join(cell for (cell,) in console.rows("value", key="long")) == text


def test_web_console_pages_every_kind_of_collection_completely(console) -> None:
    members = [f"{number:03}" for number in range(2 * keys.PAGE_ROWS + 1)]
    pipeline = console.store.pipeline()
    for number, member in enumerate(members):
        pipeline.hset("hash", member, "v").rpush("list", member).sadd("set", member).zadd("zset", {member: number})
        pipeline.xadd("stream", {"n": member}, id=f"1-{number}")
    pipeline.execute()
    numbered = [[str(number), member] for number, member in enumerate(members)]
    assert sorted(console.rows("value", key="hash")) == [[member, "v"] for member in members]
    assert sorted(console.rows("value", key="set")) == [[member] for member in members]
    assert console.rows("value", key="list") == console.rows("value", key="zset") == numbered
    assert console.rows("value", key="stream") == [[f"1-{number}", f"n: {member}"] for number, member in numbered]


def test_web_console_reads_large_members_in_small_pages_and_in_parts(console) -> None:
    member = "a" + "€" * (keys.COLLECTION_PAGE_BYTES // 3)
    console.store.rpush("large", member, member)
    ((_, first),), ((index, _),) = (page["rows"] for page in console.pages("value", key="large"))
    assert (index, first["size"]) == ("1", len(member.encode()))
    assert cells.CELL_BYTES <= first["end"] < cells.CELL_BYTES + 4
    assert console.whole(first, "value?key=large") == member
    more = f"value?key=large&cell={first['id']}&start=0"
    assert console.get(more, "app")[0] == 403
    console.store.lset("large", 0, f"{member}!")
    assert console.get(more) == (404, "This value has changed or moved. Refresh the page.\n")


def test_web_console_does_not_join_the_parts_of_two_values_of_the_same_length(console) -> None:
    key = "object:Vault:main"
    console.store.hset(key, "long", json.dumps("a" * 2 * cells.PART_BYTES))
    unread = console.pages("object", key=key)[0]["fields"][0]["value"]
    first = json.loads(console.get(f"object?key={key}&cell={unread['id']}&start=0")[1])
    console.store.hset(key, "long", json.dumps("b" * 2 * cells.PART_BYTES))
    assert console.get(f"object?key={key}&cell={first['id']}&start={first['end']}")[0] == 404


@pytest.mark.parametrize("name", ["zażółć 中", "a*b", "[a]", "a?b c", "a\\b", "a\\*", "App\\tasks", "%41+&"])
def test_web_console_finds_only_the_name_that_is_typed_as_shown(console, name) -> None:
    for each in name, "axb c", "a":
        console.store.set(f"{each}:x", 1)
        console.store.hset(f"object:Café:{each}", "a", 1)
        console.store.hset("object:Café:a/map", each, 1)
    typed = name.replace("\\", "\\\\")
    assert console.names(prefix=typed) == [f"{typed}:x"]
    for prefix in typed, f"Café {typed}":
        assert [row["name"] for row in console.rows("objects", prefix=prefix)] == [typed]
    assert console.rows("entries", key="object:Café:a/map", search=typed) == [[typed, "1"]]


@pytest.mark.parametrize("padding", [cells.CELL_BYTES - 30, 200_000])
def test_web_console_masks_a_secret_in_every_part_of_a_long_value(console, padding) -> None:
    stored = ["x" * padding, {"$secret": "hunter2" * 20}, "y" * 100]
    console.store.hset("object:Vault:main", "long", json.dumps(stored))
    (vault,) = console.pages("object", key="object:Vault:main")
    whole = console.whole(vault["fields"][0]["value"], "object?key=object:Vault:main")
    assert json.loads(whole) == [stored[0], {"$secret": "**********"}, stored[2]]


@pytest.mark.parametrize("letters", [0, 7, 5 * keys.STRING_PAGE_BYTES])
def test_web_console_masks_a_secret_wherever_it_crosses_the_end_of_a_page(console, letters) -> None:
    for before in range(keys.STRING_PAGE_BYTES - 35, keys.STRING_PAGE_BYTES, 2):
        console.store.set("long", json.dumps(["x" * before, {"$secret": "h" * letters}, "y" * 40]))
        whole = "".join(cell for (cell,) in console.rows("value", key="long"))
        assert json.loads(whole) == ["x" * before, {"$secret": "**********"}, "y" * 40]


def test_web_console_masks_a_secret_that_has_moved_to_the_start_of_a_page(console) -> None:
    console.store.set("long", json.dumps([{"$secret": "hunter2" * 20}, "rest"]))
    assert json.loads(console.get("value?key=long&cursor=30")[1])["rows"] == [['"}, "rest"]']]


def test_web_console_indents_a_value_by_its_nesting_and_not_by_the_brackets_in_its_strings(console) -> None:
    flat = ['"[' * 100]
    console.store.hset("object:Shop:main/map", mapping={"deep": "[" * 60 + "]" * 60, "flat": json.dumps(flat)})
    rows = console.rows("entries", key="object:Shop:main/map")
    assert rows == [["deep", "[" * 60 + "]" * 60], ["flat", json.dumps(flat, indent=2)]]


@pytest.mark.parametrize(
    ("path", "status"),
    [
        ("value?key=missing", 404),
        ("value?key=secret&cursor=-1", 400),
        ("keys?cursor=x", 400),
        ("keys?cursor=sorted%B2", 400),
        ("keys?db=99", 400),
        ("timeline?seconds=0", 400),
        ("timeline?seconds=%B2", 400),
    ],
)
def test_web_console_refuses_a_bad_request(console, path, status) -> None:
    assert console.get(path)[0] == status


def test_web_console_shows_the_backlog_of_the_consumer_groups_of_a_stream(console) -> None:
    for number in range(5):
        console.store.xadd("jobs", {"n": number})
    console.store.xgroup_create("jobs", "workers", "0")
    console.store.xreadgroup("workers", "first", {"jobs": ">"}, count=2)
    (row,) = console.rows("streams")
    (group,) = row["groups"]
    assert (row["length"], group["name"], group["consumers"], group["lag"], group["pending"]) == (5, "workers", 1, 3, 2)


def test_web_console_lists_each_replicated_object_once_with_its_timers(console) -> None:
    for number in range(60):
        store_shop(console.store, f"a:{number}", orders=1)
    console.store.hset("object:Bank:old/balances", "ann", 1)  # as 0.3.0 stored an object without plain fields
    rows = [(row["class_name"], row["name"], row["pending"], row["failed"]) for row in console.rows("objects")]
    assert sorted(rows) == sorted([("Bank", "old", 0, 0), *(("Shop", f"a:{number}", 1, 1) for number in range(60))])
    assert console.rows("objects", "app") == []
    (old,) = console.pages("object", key="object:Bank:old")
    assert [(each["name"], each["kind"], each["size"]) for each in old["fields"]] == [("balances", "Map", 1)]


def test_web_console_shows_the_fields_of_an_object_by_their_current_names_and_its_timers(console) -> None:
    store_shop(console.store, "main", orders=3)
    console.store.hset("object:Shop:main", mapping={"broken": b"{\xff"})
    (shop,) = console.pages("object", key="object:Shop:main")
    assert [(each["name"], each["kind"], each["value"] or each["size"]) for each in shop["fields"]] == [
        ("broken", "plain", "{\\xff"),
        ("orders", "SortedMap", 3),
        ("prices", "plain", '{"tée": 250}'),
        ("stock", "Map", 3),
    ]
    (pending,), (failed,) = shop["pending"], shop["failed"]
    assert (pending["method"], pending["arguments"], pending["attempts"]) == ("release", '{"number": 0}', 0)
    assert (failed["error"], failed["attempts"], failed["next_ms"]) == ("KeyError: -1", 10, None)
    assert pending["next_ms"] == pending["due_ms"] > failed["due_ms"]
    console.store.delete(*(f"object:Shop:main{each}" for each in ("", "/orders", "/stock")))
    assert console.pages("object", key="object:Shop:main")[0]["failed"] == [failed]
    assert [console.get(f"object?key={key}")[0] for key in ("secret", "object:Shop:none")] == [404, 404]
    assert {console.get(f"{path}?key=object:Shop:main/stock", "app")[0] for path in ("object", "entries")} == {403}


def test_web_console_pages_through_a_sorted_map_in_order_and_finds_entries_by_key(console) -> None:
    store_shop(console.store, "main", orders=700)
    rows = console.rows("entries", key="object:Shop:main/orders")
    assert [key for key, _ in rows] == [str(number) for number in range(700)]
    assert rows[0][1].startswith('{\n  "customer": "Customer 0",\n')
    found = [key for key, _ in console.rows("entries", key="object:Shop:main/orders", search="7")]
    assert (found[0], sorted(found, key=int)) == ("7", [str(each) for each in range(700) if "7" in str(each)])
    assert len(console.rows("entries", key="object:Shop:main/stock")) == 700
    assert console.rows("entries", key="object:Shop:main/stock", search="é*699") == [["thé*699", "699"]]


def test_web_console_shows_the_holder_and_the_waiters_of_a_lock(console) -> None:
    console.store.zadd("jobs:queue", {"an application's own": 1})
    with typed_raft.connect(console.node.name, **console.node.endpoint.access) as store:
        election = typed_raft.Election(store, "scheduler", ttl_s=60)
        with election.campaign("host one") as lease:
            waiter = threading.Thread(target=lambda: election.campaign("host two").release())
            waiter.start()
            until(lambda: console.store.zcard("scheduler:queue") == 2, "nothing waits")
            (row,) = console.rows("locks")
            hidden = console.rows("locks", "app")
        waiter.join()
    assert (row["name"]["text"], hidden) == ("scheduler", [])
    assert (row["holder"]["value"], row["holder"]["token"]) == ("host one", str(lease.token))
    assert 0 < row["holder"]["lease_ms"] <= 61_000
    assert [each["value"] for each in row["waiters"]] == ["host two"]
    assert console.rows("locks") == []


def test_web_console_shows_locks_of_release_0_2_without_their_dead_contenders(console) -> None:
    holder, dead, left, waiter = (digit * 32 for digit in "abcd")
    console.store.zadd("old:queue", {holder: 7, dead: 8, left: 9, waiter: 10})
    console.store.mset(
        {"old:owner": "7 ", f"old:lease:{holder}": 7, f"old:lease:{left}": "left", f"old:lease:{waiter}": 10}
    )
    (row,) = console.rows("locks")
    assert (row["holder"]["token"], [each["token"] for each in row["waiters"]]) == ("7", ["10"])
