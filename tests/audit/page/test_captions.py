"""The page tells a run in the sentences that `play` prints, with the text of its lesson."""

import re

import pytest

from audit.__main__ import main
from audit.page.command import select_records
from audit.page.picture import picture
from audit.reading.directory import read
from audit.timeline.sentences import Weight
from simulator.manual.profiles import PAPER
from simulator.play.command import main as play
from simulator.play.lesson import LESSONS
from tests.audit.page.open_page import opened
from tests.simulator.play.sessions import new_session, output

ALL_STEPS = """(async () => {
  const captions = [];
  for (let last; last !== document.getElementById("step-place").textContent; ) {
    last = document.getElementById("step-place").textContent;
    const [from, to] = window.viewer.describe().view;
    const logs = [...document.querySelectorAll("[data-log]")].map((row) => row.textContent);
    captions.push([document.getElementById("step-caption").textContent, to - from, logs]);
    document.getElementById("step-after").click();
    await new Promise(requestAnimationFrame);
  }
  return captions;
})()"""


def told(chrome, script, tmp_path):
    """Return the caption, the seconds in view and the logs at each step of the page of a stored session."""
    assert play([script, "--trails", str(tmp_path)]) == 0
    assert main(["page", str(tmp_path / "play-1"), "-o", str(tmp_path / "run.html")]) == 0
    opened(chrome, tmp_path / "run.html")
    steps = chrome.evaluate(ALL_STEPS)
    assert chrome.errors == []
    return steps


@pytest.mark.parametrize("lesson", LESSONS)
def test_page_has_each_sentence_that_the_prompt_prints_about_a_node(lesson, tmp_path):
    session = new_session(profile=PAPER)
    printed = output(session, *LESSONS[lesson].read_text("utf-8").splitlines()).split("A new cluster has started")[-1]
    session.replay(tmp_path).finish()
    located = select_records(read(tmp_path))
    captions = zip(*picture(located).captions, strict=True)
    shown = {(located[at].record.node, text) for at, text, weight in captions if weight is not Weight.DETAIL}
    lines = re.findall(r"^ *[\d.]+  (\d{4}(?:, \d{4})*) (?!→|is started|and )(.*)", printed, re.MULTILINE)
    assert shown >= {(node, text) for nodes, text in lines for node in nodes.split(", ")} != set()


@pytest.mark.processes
def test_figure_8_is_told_in_key_events_with_the_whole_lesson_and_visible_elections(chrome, tmp_path):
    steps = told(chrome, "figure-8", tmp_path)
    text = "\n".join(caption for caption, *_ in steps)
    order = ("Lesson 4", "(b) 0004 is elected", "0004 became LEADER of term 2", "Killed 0004", "DELETED", "(e) Your")
    assert sorted(order, key=text.index) == list(order)
    comments = re.findall(r"^# (.+)", LESSONS["figure-8"].read_text("utf-8"), re.MULTILINE)
    assert [each for each in comments if each not in text] == []
    assert len(steps) < 55
    assert not re.search(r"entry\.committed|role\.changed", text)
    assert all(span < 0.1 for caption, span, _ in steps if "LEADER" in caption or "Killed 0004" in caption)
    assert "killed" in next(logs for caption, _, logs in steps if "Killed 0004" in caption)[4]


@pytest.mark.processes
def test_comments_and_values_stay_text_and_a_reply_follows_its_commit(chrome, tmp_path):
    (tmp_path / "script").write_text("# <img src=x> & more\nput <i> </script>\n")
    text = "\n".join(caption for caption, *_ in told(chrome, str(tmp_path / "script"), tmp_path))
    order = ("<img src=x> & more", "(t1 <i>=</script>)", "committed entry 2", "answered `put <i> </script>` with ok")
    assert sorted(order, key=text.index) == list(order)


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        ("put a 1, kill 3, undo, kill 1, kill 2, undo", "# one, # two, # three, killed 0001"),
        ("put a 1, kill 3, kill 1, kill 2", "# one, # From here on, killed 0003, killed 0001, killed 0002"),
        ("put a 1, kill 1, kill 2, kill 3", "# one, # two, # three, killed 0001, killed 0002, # end, killed 0003"),
        ("put a 1, kill 1, kill 2, profile paper", "# From here on"),
    ],
)
def test_trail_has_the_comments_of_a_script_until_the_run_differs_from_it(tmp_path, commands, expected):
    session = new_session()
    session.script = ["# Run with: play", "# one", "put a 1", "# two", "logs", "# three", "kill 1", "kill 2", "# end"]
    output(session, *commands.split(", "))
    session.replay(tmp_path).finish()
    notes = re.findall(r'"text":"(# [^",]*|killed \d+)', (tmp_path / "network.jsonl").read_text())
    assert notes == expected.split(", ")
