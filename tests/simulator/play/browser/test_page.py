"""The page in a real browser, with a real `typed-raft play --browser`."""

import json
import re
import signal
import subprocess
import sys
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from simulator.play.lesson import LESSONS, is_comment
from tests.audit.browser import PATIENCE_S
from tests.documents import DOCS
from tests.simulator.play.browser.view import ENVIRONMENT, View, playing
from tests.simulator.play.sessions import FORGETFUL
from tests.simulator.play.terminal import terminal

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def play(tmp_path_factory):
    with playing(tmp_path_factory.mktemp("play")) as running:
        yield running


@pytest.fixture
def view(chrome, play):
    """The page, paused at the start of a new cluster. It must log no error, and load nothing from elsewhere."""
    page = View(chrome, play.address, 1024, 768)
    page.start_afresh()
    yield page
    assert chrome.errors == []
    assert {each.partition("#")[0].rpartition("/")[0] for each in chrome.requested if not each.startswith("data:")} == {
        play.address.rpartition("/")[0]
    }


def node(number):
    return f"[data-node='{number:04}']"


@pytest.mark.parametrize("uses_keys", [False, True])
def test_each_control_of_a_node_is_a_command(view, uses_keys):
    steps = [
        (0, "Put", "p", "put x 1 0000 &", "[data-node=client]", "put x 1waiting"),
        (0, "Get", "g", "get x 0000 &", "[data-node=client]", "get x"),
        (1, "Kill", "k", "kill 0001", node(1), "KILLED"),
        (1, "Restart", "r", "restart 0001 &", node(1), "FOLLOWER"),
        (2, "Pause", "z", "pause 0002", node(2), "PAUSED"),
        (2, "Resume", "z", "resume 0002 &", node(2), "FOLLOWER"),
        (3, "Cut off", "c", "partition 0003", "#links", "cut off"),
        (0, "Cut off", "c", "partition 0003 0000", "#headline", "reaches 2 of 5"),
        (0, "Reconnect", "c", "partition 0003", "#headline", "0000 is the leader"),
        (4, "Time out", "t", "timeout 0004 &", node(4), "PRE-CANDIDATE"),
    ]
    for number, label, key, command, selector, text in steps:
        view.press(str(number), key) if uses_keys else view.on_node(number, label)
        assert view.commands()[-1] == command
        assert text in view.text(selector)
    view.press("h") if uses_keys else view.click("#heal")
    assert (view.commands()[-1], view.text("#links"), view.texts("#heal")) == ("heal &", "", [])


@pytest.mark.parametrize("uses_keys", [False, True])
def test_message_can_be_stepped_to_read_dropped_and_brought_back(view, uses_keys):
    def use(key, selector, text=""):
        view.press(key) if uses_keys else view.click(selector, text)

    view.enter("wait 0.1")
    use("p", "[data-node=client] .body")
    use("p", "#card button", "Put")
    use("s", "#step")
    assert view.texts(".flight") == ["entry 2"] * 4
    use("m", ".flight:last-child rect")
    assert "AppendEntries, from 0000 to " in view.text("#card")
    assert "prev_log_index: 1" in view.text("#card")
    use("d", "#card button", "Drop")
    assert view.commands()[-1].startswith("drop 0000 000")
    assert view.texts(".flight.lost") == ["✕ dropped"]
    view.enter("wait 0.01")
    assert len([each for each in view.texts("td") if "x=1" in each]) == 4
    use("u", "#undo")
    use("u", "#undo")
    assert view.texts(".flight") == ["entry 2"] * 4


@pytest.mark.parametrize("uses_keys", [False, True])
def test_running_moves_time_at_the_chosen_speed_until_the_pause(view, uses_keys):
    for key, selector, speed in [("-", "#slower", "0.5"), ("+", "#faster", "1"), ("+", "#faster", "2")]:
        view.press(key) if uses_keys else view.click(selector)
        assert view.text("#speed").startswith(f"speed {speed}")
    view.press("+", "0", "k")
    timer = view.text("#left-0001")
    view.press(" ") if uses_keys else view.click("#run")
    view.until(f"document.getElementById('left-0001').textContent !== {json.dumps(timer)}")
    view.shows("#headline", "0001 is the leader of term 2")
    view.press(" ") if uses_keys else view.click("#run")
    assert "paused" in view.text("#pace")
    assert [each.split()[0] for each in view.commands()[-2:]] == ["kill", "wait"]
    assert "0001 became LEADER of term 2" in view.text("#transcript")


@pytest.mark.parametrize("uses_keys", [False, True])
def test_opened_node_shows_its_actors_and_steps_through_their_messages(view, uses_keys):
    view.enter("wait 0.1", "put a 1 &")
    view.press("0", "a") if uses_keys else view.on_node(0, "Actors")
    view.press(*"s" * 6)
    assert view.commands()[-1] == 'step actors until "0000\'s"'
    assert "Consensus" in view.texts("#lifelines b")
    assert {"Datagrams", "Inbound", "AppendEntries", "Replicate"} <= set(view.texts(".delivery b")[-11:])
    view.press("Escape") if uses_keys else view.click("#shut")
    assert view.texts("#actors") == []


@pytest.mark.parametrize("uses_keys", [False, True])
def test_split_vote_as_the_page_suggests_it(view, uses_keys):
    view.press("0", "k", "4", "k", "1")
    if uses_keys:
        view.chrome.call("Input.dispatchKeyEvent", type="keyDown", key="@", code="Digit2", modifiers=8)
        view.finish()
    else:
        view.click("#card .partners button", "0002")
    assert view.commands()[-1] == "timeout 0001 0002 &"
    view.enter("wait 0.1")
    assert "Split vote in term 2" in view.text("#headline")


def test_vote_is_split_if_the_only_node_that_has_not_voted_is_cut_off(view):
    view.enter("kill 0", "partition 1", "timeout 4 3 &", "wait 0.1")
    assert "Split vote in term 2" in view.text("#headline")


def test_controls_keep_their_places(view):
    def places():
        return view.chrome.evaluate("""["#run", "#step", "[data-key=k]", "[data-key=r]"]
            .map((each) => document.querySelector(each).getBoundingClientRect()).map(({ x, y }) => [x, y])""")

    view.press("0")
    of_leader = places()
    view.press("1")
    assert places() == of_leader
    view.press("k", "2", "c", " ", "1")
    assert "Pause" in view.text("#run")
    assert places() == of_leader
    assert view.chrome.evaluate("((run) => run.scrollWidth - run.clientWidth)(document.getElementById('run'))") == 0


def test_run_goes_on_beyond_a_command_that_was_paused(view):
    view.press("0", "k", "1")
    view.click("#card button", "Time out", finishes=False)
    view.chrome.evaluate("""new Promise((done) => {
        const look = () => document.getElementById("pace").textContent === "finishing the command"
            ? done(document.getElementById("run").click()) : requestAnimationFrame(look);
        look();
    })""")
    view.shows("#pace", "paused")
    view.chrome.press(" ")
    view.press("+", "+")
    view.shows("#headline", "0001 is the leader of term 2")


@pytest.mark.parametrize("name", LESSONS)
def test_lesson_runs_to_its_end_with_the_next_button(view, name):
    view.press("1", "k")
    view.choose_lesson(name)
    seen, places, lines = "", set(), LESSONS[name].read_text("utf-8").splitlines()
    commands = [line for line in lines if not is_comment(line) and line not in {"logs", "status"}]
    for number in range(2 * len(lines)):
        seen += " ".join(view.text("#lesson").split())
        assert view.cut_off_texts() == []
        assert view.chrome.evaluate("document.getElementById('table').scrollLeft") == 0
        places.add(view.chrome.evaluate("document.getElementById('next').getBoundingClientRect().top"))
        if not view.text("#next").startswith("Next N"):
            break
        view.press("n") if number % 2 else view.click("#next")
    assert view.commands() == commands
    assert (view.texts(".refused"), len(places)) == ([], 1)
    texts = [line[1:].replace("`", "").strip() for line in lines[1:] if line[:1] == "#" and "next lesson" not in line]
    assert [each for each in texts if each not in seen] == []
    view.click("#next")
    following = [*LESSONS, name][list(LESSONS).index(name) + 1]
    assert view.text("#picker span") == f"Lesson: {following}"


def marks(view):
    return view.texts("#commands code")


def test_users_own_kill_counts_as_the_lessons_step_until_it_is_taken_back(view):
    view.choose_lesson("election")
    view.press("n")
    view.on_node(0, "Kill")
    assert (marks(view), view.texts("#strayed")) == (["✓ put fruit quince", "✓ kill leader"], [])
    view.press("n")
    assert (marks(view), view.texts(".refused")) == (["timeout 2 &"], [])
    view.press("u")
    assert marks(view) == ["✓ put fruit quince", "kill leader"]
    assert "LEADER" in view.text(node(0))


def test_refused_step_is_not_ticked_and_runs_after_undo(view):
    view.choose_lesson("election")
    view.press("n")
    view.enter("kill 0 1")
    view.press("n")
    assert "There is no leader" in view.text("#transcript .refused")
    assert marks(view) == ["✓ put fruit quince", "kill leader"]
    view.press("u", "n")
    assert (marks(view), view.texts("#strayed")) == (["✓ put fruit quince", "✓ kill leader"], [])


def test_step_that_is_declined_gets_no_tick_until_it_has_its_effect(view):
    view.choose_lesson("split-vote")
    view.press("n")
    view.enter("timeout 1")
    view.click("#next")
    assert "0001 is already a leader" in view.text("#transcript")
    assert marks(view) == ["✓ kill 0", "✗ timeout 1 4 &"]
    view.press("u", "u", "n")
    assert (marks(view), view.texts("#strayed")) == (["✓ kill 0", "✓ timeout 1 4 &"], [])


def test_step_that_finds_no_event_gets_no_tick(view):
    view.choose_lesson("election")
    view.press(*"n" * 4)
    view.enter("kill 2 3 4")
    view.press("n", "n")
    assert "No event contained" in view.text("#transcript")
    assert marks(view) == ["✗ step until became leader"]


def test_lesson_goes_on_after_its_two_drops_in_the_other_order(view):
    view.choose_lesson("split-vote")
    view.press(*"n" * 3)
    view.enter("drop 0004 0002", "drop 0001 0003")
    assert (marks(view), view.texts("#strayed")) == (["✓ drop 4 2", "✓ drop 1 3", "wait 0.006"], [])
    view.press(*"n" * 3)
    assert (view.texts(".refused"), "Split vote in term 2" in view.text("#headline")) == ([], True)


def test_exercise_of_figure_8_stays_while_it_is_done_and_the_captions_of_the_other_run_are_folded(view):
    view.choose_lesson("figure-8")
    view.press(*"n" * 26)
    exercise = view.text("#exercise")
    assert exercise.startswith("(e) Your turn")
    view.press(*"u" * 7)
    assert (view.texts("#commands .offered"), view.text("#exercise")) == (["kill 0"], exercise)
    assert "does not commit" in view.text("#lesson")
    assert view.cut_off_texts() == []
    view.enter("wait")
    assert "x=old ✓" in view.text("#table")
    assert "does not commit" not in view.text("#lesson")
    view.press(*"n" * 8)
    assert '"old"' in view.text("[data-node=client]")
    assert ("overwrites" in view.text("#lesson"), view.text("#exercise")) == (False, exercise)
    view.click("#text summary")
    assert "overwrites" in view.text("#lesson")


def moment(view):
    """Return all that the page shows, after the session has answered once more."""
    view.chrome.evaluate(
        """new Promise((done) => new PerformanceObserver(() => done()).observe({ type: "resource" }))"""
    )
    view.chrome.settle()
    return view.texts("header, #stage, #ring text, aside")


def test_reload_in_a_paused_election_keeps_the_moment_and_the_speed(view):
    view.press("+", "0", "k", " ")
    view.shows("#headline", "Pre-vote")
    view.press(" ")
    before = moment(view)
    view.reload()
    assert moment(view) == before
    assert (view.text("#speed")[:-1], view.text("#pace")) == ("speed 2", "❚❚ time is paused")
    view.press(" ")
    view.reload()
    view.shows("#headline", "is the leader of term 2")


def test_reload_works_in_a_browser_that_blocks_storage(view):
    source = "Object.defineProperty(window, 'sessionStorage', { get() { throw new DOMException('denied'); } })"
    view.chrome.call("Page.enable")
    added = view.chrome.call("Page.addScriptToEvaluateOnNewDocument", source=source)
    try:
        view.reload()
        view.press("1", "k")
        assert "KILLED" in view.text(node(1))
        assert view.chrome.evaluate("(() => { try { sessionStorage; } catch (error) { return error.message; } })()")
    finally:
        view.chrome.call("Page.removeScriptToEvaluateOnNewDocument", **added)


def test_step_in_a_paused_lesson_shows_the_next_message_and_a_reload_keeps_the_moment(view):
    def messages():
        return [each for each in view.texts("#transcript .event") if "→" in each and "lost" not in each]

    view.choose_lesson("election")
    view.press(*"n" * 5)
    before = moment(view)
    view.reload()
    assert (moment(view), view.text("#title small")) == (before, "3/6")
    view.pause_next()
    for count in range(1, 5):
        view.press("s", finishes=False)
        assert (len(messages()), marks(view)) == (count, ["▶ step until became leader"])
    assert "CANDIDATE" in view.text(node(2))
    before = moment(view)
    view.reload()
    assert moment(view) == before
    view.press(" ", finishes=False)
    view.shows("#commands", "✓ step until became leader")
    assert ("LEADER" in view.text(node(2)), view.texts("#strayed")) == (True, [])


def deliveries(view):
    return view.chrome.evaluate("[...document.querySelectorAll('.delivery')].map((each) => each.title)")


@pytest.mark.parametrize("earlier", ["", "0a"])
def test_node_that_is_opened_in_a_paused_command_shows_its_own_messages_so_far(view, earlier):
    view.choose_lesson("minority")
    view.press("3", "a")
    before = deliveries(view)
    view.press("Escape", *earlier)
    view.pause_next()
    view.press("3", "a", finishes=False)
    assert (view.text("#opened")[:11], deliveries(view)) == ("Inside 0003", before)
    while "quince" not in str(before):
        view.press("s", finishes=False)
        assert deliveries(view) != before
        before = deliveries(view)
    assert marks(view)[0] == "▶ put fruit quince"
    assert {"0003" in each for each in re.findall(r"\d{4} → \d{4}", str(before))} == {True}


def test_each_step_shows_a_further_message_of_the_opened_node(view):
    view.enter("put a 1 &")
    view.press("3", "a")
    for _ in range(6):
        before = deliveries(view)
        view.press("s")
        assert deliveries(view) != before
        assert view.text("#transcript > :last-child .event").count("0003's") == 1


def test_click_in_a_paused_command_first_shows_where_it_will_act(view):
    view.choose_lesson("repair")
    view.press(*"n" * 10)
    view.pause_next()
    assert (marks(view)[2], "LEADER" in view.text(node(1))) == ("▶ timeout 2", True)
    view.press("1", "k", finishes=False)
    assert view.commands()[-1] == "timeout 2"
    assert ("FOLLOWER" in view.text(node(1)), "LEADER" in view.text(node(2))) == (True, True)
    assert ("Node 0001" in view.text("#card"), "Repeat it" in view.text("#skipped")) == (True, True)
    clock = view.text("#clock")
    view.press("2", "k")
    assert (view.commands()[-1], view.text("#clock"), view.texts("#skipped")) == ("kill 0002", clock, [])


def test_typing_in_a_paused_command_shows_where_the_line_will_act(view):
    view.choose_lesson("election")
    view.pause_next()
    view.press("/", "k", finishes=False)
    assert marks(view)[0] == "✓ put fruit quince"


def test_lesson_goes_on_after_its_two_nodes_were_cut_off_one_by_one(view):
    view.choose_lesson("minority")
    view.press("n")
    for number in 0, 1:
        view.on_node(number, "Cut off")
        assert view.texts("#strayed, #text details") == []
    assert marks(view) == ["✓ put fruit quince", "✓ partition 0 1"]
    view.press("n")
    assert "accepts a write" in view.text("#text")


def test_lesson_that_another_tab_starts_stops_the_time_of_a_running_tab(view):
    view.press(" ")
    view.chrome.evaluate("""fetch("/", {
        method: "POST", headers: { "X-Token": location.hash.slice(1) }, body: '{"lesson": "election"}',
    })""")
    view.shows("#title", "Lesson 1")
    moment(view)
    assert (view.texts("#strayed"), view.commands(), view.text("#pace")) == ([], [], "❚❚ time is paused")


def test_double_click_on_next_skips_no_text(view):
    view.choose_lesson("minority")
    view.click("#next", times=2)
    view.until("document.querySelectorAll('#transcript .command:not(:empty)').length === 2")
    for keys, part in ("nn", "3/5"), ("nnn", "5/5"):
        view.press(*keys)
        view.click("#next", times=2)
        moment(view)
        assert (view.text("#picker span"), view.text("#title small")) == ("Lesson: minority", part)


def test_transcript_shows_the_backquotes_of_a_value(view):
    view.enter("put a '`b`  c`'", "get a")
    assert '"`b`  c`"' in view.text("#transcript > :last-child")


def test_enter_in_the_key_repeats_the_chosen_operation(view):
    def send(*keys, text):
        view.press(*keys)
        view.chrome.call("Input.insertText", text=text)
        view.press("Enter")
        return view.commands()[-1]

    assert send("p", "e", text="früit") == "put 'früit' 1 &"
    assert send("g", "e", text="a") == "get a &"
    assert send("0", "e", text="b") == "get b 0000 &"
    assert send("g", "e", "Tab", text="new") == "put b new &"


def test_lesson_is_chosen_only_by_enter(view):
    view.press("1", "k", "l", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowUp")
    assert (view.text(":focus"), view.commands(), view.texts("#lesson")) == ("2. minority", ["kill 0001"], [])
    view.press("Escape")
    assert (view.texts("#menu"), view.commands()) == ([], ["kill 0001"])
    view.press("l", "ArrowDown", "Enter")
    assert (view.texts("#menu"), view.commands()) == ([], [])
    assert view.text("#title").startswith("Lesson 1")


def test_minority_lesson_draws_the_indexes_of_both_leaders_while_it_speaks_of_them(view):
    view.choose_lesson("minority")
    view.press(*"n" * 5)
    assert "Each of the two leaders" in view.text("#text")
    assert view.texts("tr:first-child th")[-2:] == ["by 0002", "by 0000"]
    assert view.texts("tr:nth-child(3) .kept") == ["match 0\nnext 3", "match 3\nnext 4"]
    view.press("h")
    assert (marks(view), view.texts(".kept")) == (["✓ heal", "get fruit"], [])
    assert "two leaders" not in view.text("#text")
    assert len(view.texts("[data-next]")) == 4


def test_marks_of_a_partition_follow_the_clicks(view):
    def card(number):
        view.press(str(number))
        return view.text("[data-key=c]").split()[0]

    view.press("1", "c", "2", "c", "3", "c")
    assert list(map(card, range(5))) == ["Cut", "Reconnect", "Reconnect", "Reconnect", "Cut"]
    fenced = view.chrome.evaluate("""[...document.querySelectorAll(".node:not(.client)")].map((each) => {
        const { e, f } = each.transform.baseVal[0].matrix;
        return document.querySelector(".island").isPointInStroke(new DOMPoint(e, f));
    })""")
    assert fenced == [False, True, True, True, False]
    view.press("4", "c", "0", "c", "2", "c")
    assert view.commands()[-2:] == ["partition 0001 0002 0003 0004", "partition 0001 0003 0004"]


def test_space_presses_the_focused_button_and_runs_after_a_click(view):
    view.chrome.evaluate("document.getElementById('run').focus()")
    view.press("Tab", " ")
    assert (view.commands(), view.text("#pace")) == (["step"], "❚❚ time is paused")
    view.click("#step")
    view.press(" ")
    assert "Pause" in view.text("#run")
    assert view.commands().count("step") == 2


def test_no_help_and_no_event_is_cut_off_in_a_small_window(view):
    view.enter("help timeout", "partition 0", f"put {'k' * 60} 1", "status", "help")
    assert view.cut_off_texts() == []
    assert view.chrome.evaluate("""(() => {
        const [first, panel] = ["#transcript .help", "#transcript"].map((each) => document.querySelector(each));
        return first.getBoundingClientRect().top >= panel.getBoundingClientRect().top;
    })()""")
    view.enter("heal", f"put {'k' * 60} 2 &", "step 3")
    for keys in ("m", "0", "a"):
        view.press(keys)
        assert view.cut_off_texts() == []


@pytest.mark.parametrize(("name", "keys"), [("minority", "n" * 5), ("figure-8", "n" * 26 + "u" * 8)])
def test_legends_and_headline_fit_a_window_of_800_by_600(chrome, play, name, keys):
    view = View(chrome, play.address, 800, 600)
    view.choose_lesson(name)
    view.press(*keys)
    assert "election timer" in view.text("#legend")
    assert view.cut_off_texts() == []


def test_view_and_an_interactive_terminal_share_a_lesson(chrome, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with terminal("election", "--browser") as (process, press):
        view = View(chrome, re.search(r"http\S+", press.greeting)[0])
        press("ki", "ki")
        view.pause_next()  # while half a line is typed
        press("\tle\t\n", "killed 0000.*raft> ")
        view.shows("#commands", "✓ kill leader")
        assert "KILLED" in view.text(node(0))
        press("\x03", "Ctrl-D to exit.*raft> ", repeats=True)
        view.press("u")
        press("status\n", r"0000 +up +leader.*raft> ")
        view.shows("#transcript", "voted for")
        press("save both\n", "Saved 1 command.*raft> ")
        press("\x04", "history linearizable.*audit timeline")
        assert process.wait(PATIENCE_S) == 0
        view.shows("#ended", "The session has ended")
    assert (tmp_path / "both").read_text().splitlines()[1:] == ["put fruit quince"]


def test_markup_in_a_key_and_a_value_stays_text(view):
    key, value = "<i>'k' &", '<img src=x onerror="window.ran=1">`$(x)'
    view.enter("wait 0.1")
    view.press("0", "e")
    view.fill(key)
    view.click("#value")
    view.fill(value)
    view.click("#card button", "Put")
    view.press("m")
    assert json.dumps(value) in view.text("#card")
    view.enter("wait 0.1")
    assert "<img" in view.text("#table")
    view.press("0", "g", "0", "a")
    view.enter("wait 0.1")
    assert "<img" in view.text("#deliveries")
    assert '"<img src=x onerror="window.ran=1">' in view.text("#transcript")
    assert view.chrome.evaluate("document.querySelectorAll('img, i').length + (window.ran ?? 0)") == 0


def test_page_of_another_origin_cannot_send_a_command_even_with_the_token(chrome, play, tmp_path):
    page = View(chrome, play.address)
    page.start_afresh()
    url, token = play.address.split("#")
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as other:
        threading.Thread(target=other.serve_forever, daemon=True).start()
        chrome.call("Page.navigate", url=f"http://127.0.0.1:{other.server_port}/")
        page.shows("h1", "Directory listing")
        outcomes = chrome.evaluate(f"""Promise.all(["cors", "no-cors"].map((mode) => fetch("{url}", {{
            method: "POST", mode, headers: {{ "X-Token": "{token}" }}, body: '{{"command": "kill 3"}}',
        }}).then((response) => response.type, () => "failed")))""")
        other.shutdown()
    assert outcomes == ["failed", "opaque"]
    assert "whole address" in View(chrome, url).text("#ended")
    assert "FOLLOWER" in View(chrome, play.address).text(node(3))


def test_saved_clicks_give_the_same_run_at_the_prompt(chrome, tmp_path):
    with playing(tmp_path) as play:
        view = View(chrome, play.address)
        view.start_afresh()
        view.on_node(0, "Cut off")
        view.on_node(0, "Put")
        view.press("+", "+", " ")
        view.shows("#headline", "is the leader of term 2")
        view.click("#heal")
        view.shows("#transcript", "0000 DELETED uncommitted entry 2 (t1 x=1)")
        view.press(" ", "p", "p", "s", "s", "s", "m", "m", "m")
        view.press("d" if view.texts("[data-key=d]") else "Escape", "s")
        view.enter("save from-page")
        play.type("save saved", "Saved")
        view.shows("#transcript", "Saved")
        shown = play.type("logs", "t1: created")
        assert "history linearizable" in play.type("quit", "To see the trail")
        assert play.process.wait(PATIENCE_S) == 0
        view.shows("#ended", "The session has ended")
    command = [sys.executable, "-m", "typed_raft", "play", "saved"]
    with (tmp_path / "saved").open("a") as saved:
        saved.write("logs\n")
    assert (
        shown
        in subprocess.run(command, cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True, check=True).stdout
    )
    first, second = (tmp_path / "runs" / each / "network.jsonl" for each in ("play-1", "play-1-2"))
    assert first.read_bytes() == second.read_bytes()
    assert sorted(each.name for each in tmp_path.iterdir()) == ["runs", "saved"]


def test_real_replicas_are_shown_with_the_controls_of_real_time_until_ctrl_c(chrome, tmp_path):
    with playing(tmp_path, "--nodes", "3", "--replica", str(DOCS.parent / "node.py")) as play:
        view = View(chrome, play.address)
        view.shows("#headline", "is the leader")
        view.until("document.querySelector('.flight')")
        view.click(".node.follower .body")
        assert [each.split()[0] for each in view.texts("header button, #card button")] == (
            ["Close", "Put", "Get", "Kill", "Restart", "Pause", "Cut"]
        )
        view.press("r")
        play.type("wait", "waited")  # the thread that has served the page ends here
        view.press("p", "p")
        view.shows("[data-node=client]", "OK")
        assert view.texts(".node.off") == []
        play.process.stdin.close()
        play.read_until("Ctrl-C ends")
        view.click(".node.leader .body")
        view.press("k")
        assert "KILLED" in view.text(".node.off")
        play.process.send_signal(signal.SIGINT)
        assert "history linearizable" in play.read_until("To see the trail")
        assert play.process.wait(PATIENCE_S) == 0


def test_view_shows_the_rules_the_indexes_and_the_messages_that_a_crash_would_cancel(view):
    view.enter("profile paper", "wait 0.1", "put a 1 &", "step")
    assert "Figure 2" in view.text("#rules")
    assert len(view.texts("td[data-match='1'] + td[data-next='2']")) == len(view.texts(".flight.unsent")) == 4
    assert "not left yet" in view.text("#unsent")
    view.enter("kill 0")
    assert view.texts(".flight, [data-next], #unsent") == []
    assert "crashed before its latest messages had left" in view.text("#transcript")


def test_program_without_a_leader_is_shown_with_its_term_and_its_wrong_reply(chrome, tmp_path):
    (tmp_path / "mine.py").write_text(FORGETFUL.replace('"leader": "0000"', '"leader": "FFFF", "currentTerm": 109'))
    with playing(tmp_path, "--nodes", "3", "--replica", "mine.py") as play:
        view = View(chrome, play.address)
        view.shows("#headline", "No node says that it leads. The highest term is 109.")
        view.enter("put a 1", "get a")
        view.shows(".client.wrong", "WRONG REPLY")
        assert "get a" in view.text("#transcript .wrong")
