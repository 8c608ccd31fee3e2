"""The session behind the page, without a browser."""

import http.client
import json
import re
from contextlib import closing
from random import Random
from urllib.parse import urlsplit

import msgspec
import pytest

from simulator.play.background import in_background
from simulator.play.browser.server import serving
from simulator.play.browser.session import PageRequest, SharedSession
from simulator.play.lesson import LESSONS
from simulator.virtual.stepped.cluster import SteppedCluster
from tests.simulator.play.sessions import generated_line, new_session, output, output_or_error
from tests.sizes import sized

OTHER_LESSONS = {
    "undoing": ["# First", "kill 1", "# Wrong", "kill 2", "# Back", "undo", "kil", "# Last", "kill 3", "?", "# End"],
    "figure-8": LESSONS["figure-8"].read_text("utf-8").splitlines(),
}


@pytest.fixture
def shared(request):
    cluster = SteppedCluster(5, getattr(request, "param", 1))
    cluster.transcript.take()
    session = SharedSession(cluster, "", {"mine": ["# Text", "save file", "kill 1", "logs", "kill 2"], **OTHER_LESSONS})
    yield session
    session.close()


def ask(session, *requests):
    with in_background(session.idle):
        return [json.loads(msgspec.json.encode(session.reply(PageRequest(**each)))) for each in requests][-1]


@pytest.mark.sweep
@pytest.mark.parametrize("shared", range(sized(30)), indirect=True)
def test_history_of_generated_clicks_gives_the_same_run_at_the_prompt(shared, tmp_path):
    random, flights = Random(shared.cluster.run.seed), []
    with in_background(shared.idle):
        for _ in range(200):
            drops = [each["drop"] for each in flights if each["drop"]]
            line = random.choice([generated_line(random), "undo", "put a 1 &", *drops[-2:]])
            wish = {"command": line} if random.random() < 0.15 else {"run": random.choice((0.00002, 0.0007, 0.03, 1))}
            reply = shared.reply(PageRequest(**wish))
            flights = json.loads(msgspec.json.encode(reply))["flights"]
            assert wish.get("command") not in drops or not reply["blocks"][-1].is_refused
    plain = new_session(seed=shared.cluster.run.seed)
    output(plain, *shared.history)
    assert plain.cluster.now == shared.cluster.now
    assert plain.cluster.traffic.flights == shared.cluster.traffic.flights
    assert output(plain, "status", "logs") == output(shared, "status", "logs")
    assert all(check.held for check in shared.replay(tmp_path).finish())


def test_running_is_one_wait_up_to_the_longest_that_the_prompt_accepts(shared):
    began = shared.cluster.now
    with in_background(shared.idle):
        while shared.cluster.now < began + 31:
            shared.reply(PageRequest(run=1))
    assert (shared.history[0], len(shared.history)) == ("wait 30", 2)


def test_running_stops_when_a_message_leaves(shared):
    ask(shared, {"command": "wait 0.1"})
    reply = ask(shared, {"run": 1})
    assert reply["frames"][-1]["at"] - min(each["sent"] for each in reply["flights"]) <= 0.0001


def test_command_of_the_prompt_reaches_the_page_with_its_film_even_after_invalid_text(shared):
    output_or_error(shared, "put \udc80 1")
    output(shared, "put a 1")
    reply = ask(shared, {})
    assert [(each["command"][:4], each["is_refused"]) for each in reply["blocks"][1:]] == [
        ("put ", True),
        ("put ", False),
    ]
    assert {"Put", "AppendEntries", "AppendAccepted", "ok"} <= {each["class"] for each in reply["flights"]}


def test_actors_of_a_node_are_shown_with_the_senders_of_their_messages(shared):
    reply = ask(shared, {"command": "wait 0.1"}, {"command": "put a 1 &"}, {"command": "wait 0.005"})
    assert [tuple(each[1:4]) for each in reply["deliveries"]["0001"][-6:]] == [
        ("network", "socket_reader", "Datagrams"),
        ("socket_reader", "consensus", "Inbound"),
        ("consensus", "log_store", "Append"),
        ("consensus", "log_store", "Acknowledge"),
        ("log_store", "log_store", "Flush"),
        ("log_store", "network", "AppendAccepted"),
    ]


@pytest.mark.parametrize("line", ["save file", "SAVE file", "'save' file", "save\xa0file", "page a.html", "exit"])
def test_page_can_neither_write_a_file_nor_end_the_session(shared, line, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "only at the prompt" in ask(shared, {"command": line})["blocks"][-1]["lines"][0]
    assert (list(tmp_path.iterdir()), shared.has_quit) == ([], False)


def test_lesson_starts_a_new_cluster_and_follows_undo(shared):
    lesson = ask(shared, {"command": "kill 0"}, {"lesson": "mine"}, {"command": "kill 1"})["lesson"]
    assert (lesson["text"], lesson["commands"]) == (["Text"], [["kill 1", "done"], ["kill 2", "offered"]])
    assert shared.cluster.running() == ["0000", "0002", "0003", "0004"]
    assert ask(shared, {"run": 0.01, "starts": 0})["lesson"] == lesson
    assert ask(shared, {"run": 0.01, "starts": 1})["lesson"] == lesson | {"strayed": True}
    assert ask(shared, {"command": "undo"})["lesson"] == lesson
    assert ask(shared, {"command": "undo"})["lesson"]["commands"] == [["kill 1", "offered"], ["kill 2", ""]]


@pytest.mark.parametrize(
    ("step", "line", "is_click", "counts"),
    [
        ("kill leader", "crash 0000", False, True),
        ("kill leader", "kill 1", False, False),
        ("kill 3 4", "KILL 4, 0003", False, True),
        ("kill 3 4", "kill 3 2", False, False),
        ("put a 1", "put a 1 0000 &", True, True),
        ("put a 1", "put a 1 &", False, False),
        ("put a 1", "put a 0001", False, False),
        ("put a 1", "put a 1 1", False, False),
        ("put a x", "put a X", False, False),
        ("wait 1", "wait 2", False, False),
    ],
)
def test_users_command_counts_as_the_lessons_only_if_it_means_the_same(step, line, is_click, counts):
    session = SharedSession(SteppedCluster(5, 1), "", {"mine": ["help", step]})
    with closing(session):
        lesson = ask(session, {"lesson": "mine"}, {"command": line, "is_click": is_click})["lesson"]
    assert (lesson["commands"][1][1], lesson["strayed"]) == (("done", False) if counts else ("", True))
    assert session.history == [step if counts else line]


@pytest.mark.parametrize(
    ("step", "lines", "mark", "strayed"),
    [
        ("kill 3 4", ["kill 4"], "offered", False),
        ("kill 3 4", ["kill 4", "status", "kill 3"], "done", False),
        ("kill 3 4", ["kill 4", "kill 3 4"], "done", False),
        ("kill 3 4", ["kill 2", "kill 3", "kill 4"], "offered", True),
        ("kill 3 4", ["kill 3", "wait 1", "kill 4"], "offered", True),
        ("kill 3 4", ["pause 3", "kill 4"], "offered", True),
        ("partition 0 1", ["partition 2", "partition 2 0", "partition 0", "partition 0 1"], "done", False),
        ("partition 0 1", ["partition 0", "partition 1"], "offered", False),
        ("partition 0 1", ["partition 0", "wait 1", "partition 0 1"], "done", True),
    ],
)
def test_step_that_is_made_node_by_node_leaves_the_lessons_own_history(step, lines, mark, strayed):
    session = SharedSession(SteppedCluster(5, 1), "", {"mine": ["put a 1", step]})
    with closing(session):
        lesson = ask(session, {"lesson": "mine"}, {"next": True}, *({"command": each} for each in lines))["lesson"]
    assert (lesson["commands"][1][1], lesson["strayed"]) == (mark, strayed)
    assert (session.history == ["put a 1", step]) == (mark == "done" and not strayed)


def test_mistake_in_a_lesson_is_marked_and_its_own_undo_counts_only_for_its_own_command(shared):
    lesson = ask(shared, {"lesson": "undoing"}, *[{"next": True}] * 4, {"command": "kill 4"}, {"next": True})["lesson"]
    assert (lesson["commands"], shared.history) == ([["undo", "offered"], ["kil", ""]], ["kill 1", "kill 2"])
    lesson = ask(shared, *[{"next": True}] * 2)["lesson"]
    assert (lesson["commands"], shared.history) == ([["undo", "done"], ["kil", "refused"]], ["kill 1"])


def test_undo_takes_back_the_last_command_with_the_time_that_has_run_since(shared):
    ask(shared, {"run": 0.01})
    before = shared.cluster.now, output(shared, "status")
    assert ask(shared, {"command": "kill 0"}, {"run": 1}, {"command": "help"}, {"run": 1})["last"] == "kill 0"
    assert "Took back `kill 0` and the time after it" in output(shared, "undo")
    assert (shared.cluster.now, output(shared, "status")) == before
    assert (ask(shared, {"command": "undo"})["last"], shared.history) == ("", [])


def captions_of_lesson(session, name, trail):
    """Press Next until the lesson ends, and return the notes of the trail."""
    reply = ask(session, {"lesson": name})
    for _ in range(2 * len(OTHER_LESSONS[name])):
        reply = ask(session, {"next": True}) if reply["next"] else reply
    assert not reply["next"]
    session.replay(trail).finish()
    return re.findall(r'"# (.*?)"[,}]', (trail / "network.jsonl").read_text("utf-8"))


def test_lesson_that_the_page_has_run_gives_the_run_its_captions(shared, tmp_path):
    comments = [line[2:] for line in OTHER_LESSONS["figure-8"] if line.startswith("# ")]
    assert " ".join(captions_of_lesson(shared, "figure-8", tmp_path)).split() == " ".join(comments).split()


def test_lesson_and_its_captions_go_on_after_its_own_undo_and_a_typing_error(shared, tmp_path):
    assert captions_of_lesson(shared, "undoing", tmp_path) == ["First", "Last", "End"]


@pytest.mark.parametrize(
    ("changes", "body", "status"),
    [
        ({}, b"{}", 200),
        ({"X-Token": "wrong\xe9"}, b"{}", 403),
        ({"X-Token": None}, b"{}", 403),
        ({"Origin": None}, b"{}", 403),
        ({"Origin": "http://127.0.0.1:1"}, b"{}", 403),
        ({"Host": "other.test", "Origin": "http://other.test"}, b"{}", 403),
        ({"Content-Length": "70000"}, b"", 413),
        ({}, b'{"run": 1e9}', 400),
        ({}, b'{"command": "\xff"}', 400),
        ({}, b"[" * 5000, 400),
    ],
)
def test_server_passes_on_only_valid_requests_of_its_own_page(changes, body, status):
    received = []
    with serving(received.append) as address:
        parts = urlsplit(address)
        assert parts.hostname == "127.0.0.1"
        headers = {"X-Token": parts.fragment, "Origin": f"http://{parts.netloc}"} | changes
        connection = http.client.HTTPConnection(parts.netloc, timeout=30)
        connection.request("POST", "/", body, {name: value for name, value in headers.items() if value})
        with connection.getresponse() as response:
            assert (response.status, len(received)) == (status, int(status == 200))
        connection.close()


def test_each_frame_names_exactly_the_nodes_whose_logs_show_the_entry(shared):
    reply, state, counts = ask(shared, {"command": "put a 1"}), {}, set()
    for frame in reply["frames"][:-1]:
        state |= frame
        lines = reply["blocks"][-1]["lines"][: state["said"] - len(state["growing"])] + state["growing"]
        named = {name for line in lines if "appended" in line for name in re.findall(r"\d{4}", line)}
        assert named == {name for name in shared.cluster.replicas if len(state[f"log {name}"]) == 2}
        counts.add(len(named))
    assert counts == set(range(6))


def test_session_saved_in_a_lesson_names_its_profile_and_free_play_has_the_earlier_one(shared, tmp_path):
    assert ask(shared, {"lesson": "figure-8"})["frames"][0]["profile"]["name"] == "paper"
    assert output(shared, f"save {tmp_path}/saved").endswith("--profile paper")
    assert ask(shared, {"lesson": ""})["frames"][0]["profile"]["name"] == "extended"
