"""The page in a real browser, with a user's machine."""

import pytest

from tests.audit.page.open_page import opened
from tests.simulator.play.browser.view import View, playing

pytestmark = pytest.mark.processes


def send(view, name, **texts):
    """Fill in the client's form, send it, and step until the reply has come."""
    view.click("[data-node=client] .body")
    view.click("#card .tabs button", name)
    for field, text in texts.items():
        view.click(f"#card [name={field}]")
        view.fill(text)
    view.click("#card button", "Send")
    return outcome(view)


def outcome(view):
    for _ in range(50):
        if (text := view.text(".client .outcome")) != "waiting…":
            return text
        view.click("#step")
    pytest.fail("no reply")


def test_lock_is_acquired_refused_and_still_held_after_the_leader_is_killed(chrome, tmp_path):
    with playing(tmp_path, "--nodes", "3", machine="examples.locks:Locks") as play:
        view = View(chrome, play.address, 800, 600)
        view.start_afresh()
        assert send(view, "Acquire", lock="door", owner="Żaneta") == "ok 1"
        assert send(view, "Acquire", owner="Bob") == "refused: Żaneta holds door"
        assert "refused" in view.texts(".flight.refusal")
        view.on_node(0, "Kill")
        view.on_node(1, "Time out")
        view.click("#run")
        view.shows("#headline", "is the leader of term 2")
        view.click("#run")
        assert send(view, "Holders") == 'ok {"door": "Żaneta"}'
        for text in "`: ok 1", "`: refused: Żaneta holds door", '`send Holders`: ok {"door": "Żaneta"}':
            assert text in view.text("#transcript")
        assert view.texts("#copies dt")[0] == "0000 down"
        assert "0002 after entry" in view.text("#copies dt")
        assert all('"owner":"Żaneta"' in each for each in view.texts("#copies dd"))
        view.click("[data-node='0001'] .body")
        assert view.texts("#card .tabs button") == ["Acquire", "Release", "Holders"]
        assert ("Put" in view.text("#card"), view.cut_off_texts(), chrome.errors) == (False, [], [])
        play.type("page run.html", "Wrote run.html")
        events = opened(chrome, tmp_path / "run.html").text("#panel-events").replace("`", "")
    assert "answered Acquire lock=door owner=Żaneta now:=0.0 with 1" in events
    assert "refused Acquire lock=door owner=Bob now:=0.0: Żaneta holds door" in events
    assert 'answered Holders with {"door": "Żaneta"}' in events


def test_form_offers_the_names_of_an_enum_and_leaves_an_empty_field_to_its_default(chrome, tmp_path):
    with playing(tmp_path, "--nodes", "3", machine="tests.simulator.play.parcels:Depot") as play:
        view = View(chrome, play.address, 800, 600)
        view.start_afresh()
        assert send(view, "Insure", price="1.50", route='["RED"]') == 'ok "1.50"'
        assert '"insured":"1.50"' in view.text("#copies")
        view.press("0")
        view.click("#card .tabs button", "Ship")
        view.press("e")
        view.fill("it's")
        view.press("Tab", "ArrowDown", "ArrowDown")
        assert view.text("[name=colour]").split() == ["(default)", "RED", "GREEN", "null"]
        assert view.cut_off_texts() == []
        view.click("#card button", "Send")
        assert view.commands()[-1] == """send Ship content='it'"'"'s' colour=GREEN 0000 &"""
        assert (outcome(view), chrome.errors) == ('ok "it\'s; Colour.GREEN; 1"', [])


def test_markup_and_quotes_of_a_user_stay_text_in_the_form_the_outcome_and_the_state(chrome, tmp_path):
    name = "<img src=x>'Ż' &amp;"
    with playing(tmp_path, "--nodes", "3", machine="examples.locks:Locks") as play:
        view = View(chrome, play.address)
        view.start_afresh()
        assert send(view, "Acquire", lock='"A" &', owner=name) == "ok 1"
        assert send(view, "Acquire", owner="Bob").startswith("refused: <img src=x>'Ż'")
        assert f'refused: {name} holds "A" &' in view.text("#transcript")
        assert f'"owner":"{name}"' in view.text("#copies")
        assert (chrome.evaluate("document.images.length"), chrome.errors) == (0, [])
