"""A lesson's ticks and captions stay true, whatever the reader does in between."""

import re
from contextlib import closing
from functools import cache
from random import Random

import pytest

from simulator.manual.profiles import PAPER
from simulator.play.background import in_background
from simulator.play.browser.session import PageRequest, SharedSession
from simulator.play.language import name_of
from simulator.play.lesson import LESSONS
from simulator.virtual.stepped.cluster import SteppedCluster
from tests.simulator.play.sessions import generated_line, new_session, output
from tests.sizes import sized


def state_of(session):
    return session.cluster.now, list(session.cluster.status()), list(session.cluster.logs())


@cache
def undisturbed(name):
    """Return the text and the commands of each part, and the state after each number of commands."""
    blocks = re.findall(r"((?:#.*\n)+)((?:\w.*\n)*)", LESSONS[name].read_text("utf-8"))
    parts = [
        (
            " ".join(text.replace("#", "").split()),
            [each for each in lines.splitlines() if each not in {"logs", "status"}],
        )
        for text, lines in blocks
    ]
    session = new_session(profile=PAPER)
    states = [state_of(session)]
    for line in (line for _, commands in parts for line in commands):
        output(session, line)
        states.append(state_of(session))
    return parts, states


def as_click(line, cluster):
    """Return the command as a button would send it: with IDs for the nodes, and without waiting."""
    name, *words = line.removesuffix(" &").split()
    if name in {"kill", "restart", "partition", "timeout", "heal"}:
        leaders = cluster.leaders()
        is_clear = len(leaders) == 1 and leaders[0] in cluster.running()
        words = [(leaders[0] if is_clear else each) if each == "leader" else each.zfill(4) for each in reversed(words)]
    return " ".join([name, *words, *["&"] * (name in {"restart", "timeout", "heal", "put", "get"})])


def shown(reply):
    state = {key: part for frame in reply["frames"] for key, part in frame.items()}
    return state, reply["lesson"], reply["next"]


@pytest.mark.parametrize("seed", range(sized(60)))
def test_ticks_and_captions_stay_true_between_next_own_commands_undo_and_reloads(seed):
    random, name = Random(seed), list(LESSONS)[seed % len(LESSONS)]
    parts, states = undisturbed(name)
    script = [line for _, commands in parts for line in commands]
    session = SharedSession(SteppedCluster(5, 1), "", {name: LESSONS[name].read_text("utf-8").splitlines()})
    ran, has_seen_end = [], False  # for each command that `undo` can take back, True if it is the lesson's
    marks = {}  # of the lesson's commands, by their number
    with closing(session), in_background(session.idle):
        reply = session.reply(PageRequest(lesson=name))
        for _ in range(70):
            awaited, size, earlier = script[sum(ran) : sum(ran) + 1], len(session.history), reply
            spoiler = " ".join(["kill", *session.cluster.running()])  # after this, most steps are refused
            own = generated_line(random)
            if name_of(own) in {"kill", "pause", "partition", "drop"} & set(map(name_of, awaited)):  # it may count
                own = spoiler
            weights = (12, 2 * len(awaited), 3, 1, 2 if all(ran) else 12, 2)
            (action,) = random.choices(("next", "equal", "own", "run", "undo", "reload"), weights)
            reply = session.reply(
                {
                    "next": PageRequest(next=True),
                    "equal": awaited and PageRequest(command=as_click(awaited[0], session.cluster), is_click=True),
                    "own": PageRequest(command=random.choice((own, spoiler))),
                    "run": PageRequest(run=0.01, starts=reply["starts"]),
                    "undo": PageRequest(command="undo"),
                    "reload": PageRequest(is_first=True),
                }[action]
            )
            if action == "undo":
                del ran[-1:]
            elif action == "run":
                ran += [False] * all(ran)
            elif len(session.history) > size:
                ran.append(action != "own" or session.history[-1:] == awaited)
                has_missed = re.search("No event contained|already a leader", " ".join(reply["blocks"][-1].lines))
                marks |= {sum(ran) - 1: "missed" if has_missed else "done"} if ran[-1] else {}
            assert action != "reload" or shown(reply) == shown(earlier)
            assert action != "next" or not all(ran) or reply["lesson"] != earlier["lesson"] or not reply["next"]

            lesson, done = reply["lesson"], sum(ran)
            number = int(lesson["part"].split("/")[0]) - 1
            (text, commands), first = parts[number], sum(len(each) for _, each in parts[:number])
            assert first <= done <= first + len(commands)
            assert lesson["commands"] == [
                (line, marks[at] if at < done else "offered" if at == done else "")
                for at, line in enumerate(commands, first)
            ]
            history = iter(session.history)
            assert all(line in history for line in script[:done])
            assert all(each in text for each in lesson["text"])
            assert lesson["strayed"] == (not all(ran))
            assert lesson["strayed"] or state_of(session) == states[done]
            has_seen_end |= number == len(parts) - 1
            assert bool(lesson["exercise"]) == (has_seen_end and "Your turn" in parts[-1][0])
